"""Lets a job reach its time limit exactly when it is ready for the signal, instead of after a fixed time."""

import os
import subprocess

MINUTES = 10
SIGNAL_SECONDS = 300


def set_minutes(minutes):
    subprocess.run(
        ["scontrol", "update", f"JobId={os.environ['SLURM_JOB_ID']}", f"TimeLimit={minutes}"], check=True
    )


def approach():
    set_minutes(SIGNAL_SECONDS // 60)


def restore():
    set_minutes(MINUTES)
