"""A private cluster whose head starts and stops the nodes."""

import json
import os

from support.cluster import Cluster
from support.processes import processes_with, read_process_file, troupe


class AutoscalingCluster(Cluster):
    """`fleet` is the text of the fleet file. The head runs at once, in the test's working directory."""

    head_defaults = {}
    timeout = 240

    def __init__(self, fleet, *head_options, prefix=(), **variables):
        super().__init__()
        self.work = None
        self.env |= {"TROUPE_BLOBS": str(self.directory / "blobs"), **variables}
        (self.directory / "fleet.yaml").write_text(fleet)
        self.head_options, self.head_prefix = (
            (*head_options, "--autoscale", self.directory / "fleet.yaml"),
            prefix,
        )
        with self.cleanups:
            self.start_head()
            self.cleanups = self.cleanups.pop_all()

    def start_head(self):
        return super().start_head(*self.head_options, prefix=self.head_prefix)

    def head_log(self):
        return "\nhead: " + self.head.output()[-4000:]

    def troupe(self, *arguments):
        """Returns the output of a command that must succeed."""
        try:
            return troupe(*arguments, env=self.env).output
        except AssertionError as error:
            error.add_note(self.head_log())
            raise

    def submit(self, *arguments):
        return str(json.loads(self.troupe("job", "submit", "--json", *arguments).splitlines()[0])["job"])

    def job(self, number):
        return next(
            job
            for job in map(json.loads, self.troupe("job", "list", "--json").splitlines())
            if str(job["job"]) == number
        )

    def log(self, number):
        """Returns the job's output without the notes that `job logs` writes to standard error."""
        return troupe("job", "logs", number, env=self.env).stdout

    def autoscaler_status(self):
        return json.loads(self.troupe("status", "--json"))["autoscaler"]

    def launched(self):
        """Returns the names of all nodes that the autoscaler has requested, including those that are gone."""
        return [instance["name"] for instance in self.autoscaler_status()["instances"]]

    def instances(self):
        """Returns the instances that are not gone."""
        return [instance for instance in self.autoscaler_status()["instances"] if instance["state"] != "gone"]

    def notes(self):
        return "\n".join(self.autoscaler_status()["waits"])

    def nodes(self):
        """Returns the number of live nodes."""
        return sum(node["alive"] for node in self.listed("nodes"))

    def processes(self):
        """Returns the command lines of the processes that belong to this cluster."""
        pids = set(processes_with("TROUPE_HOME", self.env["TROUPE_HOME"])) - {os.getpid()}
        return [
            line.replace(b"\0", b" ").decode() for pid in pids if (line := read_process_file(pid, "cmdline"))
        ]
