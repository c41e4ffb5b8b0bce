"""Batch jobs on the cluster of `tests/run --cluster`."""

import json

from support.processes import troupe


def submit(*arguments):
    """Returns the number of the job, as a string."""
    return str(json.loads(troupe("job", "submit", "--json", *arguments).stdout.splitlines()[0])["job"])


def logs(number):
    return troupe("job", "logs", number, text=False).stdout


def job(number):
    lines = troupe("job", "list", "--json").stdout.splitlines()
    return next(found for found in map(json.loads, lines) if str(found["job"]) == number)
