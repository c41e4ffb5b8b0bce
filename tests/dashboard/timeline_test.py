"""Timelines, checked against Chrome's Trace Event Format."""

import collections
import json
import os
import subprocess
import time
import unittest
from pathlib import Path
from typing import Any

from support import serving
from support.processes import troupe
from support.waiting import wait_until

from monitoring_case import IMAGE, MonitoringCase, listed

NEEDED = {
    "M": {"args"},
    "X": {"tid", "ts", "dur"},
    "i": {"tid", "ts", "s"},
    "s": {"tid", "ts", "id"},
    "f": {"tid", "ts", "id", "bp"},
}


class Timeline(MonitoringCase):
    def read(self) -> dict[str, list[Any]]:
        """Returns the events by category. Each event also has the name of its process."""
        found, names, ends = collections.defaultdict(list), {}, collections.defaultdict(list)
        for event in json.loads(Path("timeline.json").read_text())["traceEvents"]:
            self.assertLessEqual(NEEDED[event["ph"]] | {"pid", "name"}, set(event))
            if event["ph"] == "M":
                names[event["pid"]] = event["args"]["name"]
                continue
            if event["ph"] == "X":  # The spans of a thread are nested or disjoint.
                begin, end = round(1000 * event["ts"]), round(1000 * (event["ts"] + event["dur"]))
                ends[event["tid"]] = [one for one in ends[event["tid"]] if one > begin] + [end]
                self.assertEqual(end, min(ends[event["tid"]]))
            found[event["cat"]].append(event | {"process": names[event["pid"]]})
        return found

    def test_the_killed_trainer(self) -> None:
        troupe(
            "run", "--local", "--nodes", "2", "--cpus", "4", "--timeline", "timeline.json", "digits", "--kill"
        )
        found = self.read()
        (death,) = [one for one in found["failure"] if "SIGKILL" in one["args"]["detail"]]
        actor = death["name"].split()[1]
        self.assertEqual(sum(f"actor {actor} " in one["args"]["detail"] for one in found["placement"]), 2)
        self.assertTrue(
            [one for one in found["collective"] if f" {actor} " in one["process"] and one["ts"] > death["ts"]]
        )
        self.assertTrue(found["train"])

    def test_a_chain_of_calls_and_a_transfer(self) -> None:
        self.add_node("near", "--cpus", "1")
        self.add_node("far", "--cpus", "1")
        self.start_watched("chain", TROUPE_TIMELINE="1")
        job = str(listed("list", "jobs")[-1]["job"])
        wait_until(
            lambda: (
                not troupe("timeline", job).stdout
                and self.read()["transfer"]
                and len(self.read()["call"]) == 3
            )
        )
        found = self.read()
        self.assertEqual(
            sorted(one["name"] for one in found["call"]), ["Model::pass", "Model::size", "Model::take"]
        )
        sent = {one["id"]: one["process"] for one in found["chain"] if one["ph"] == "s"}
        arrows = "\n".join(
            f"{sent[one['id']]} → {one['process']}" for one in found["chain"] if one["ph"] == "f"
        )
        self.assertRegex(arrows, "watched.* → .* on near")
        self.assertRegex(arrows, "on near.* → .* on far")
        self.assertEqual(found["transfer"][0]["process"], "node far")

    def test_nothing_is_recorded_by_default(self) -> None:
        alone = troupe("run", "--local", "sh", "-c", "snippet_metrics && troupe timeline", status=None)
        self.assertIn("TROUPE_TIMELINE=1", alone.stderr)
        subprocess.run(["snippet_metrics"], check=True, env=os.environ | {"TROUPE_TIMELINE": "1"})
        troupe("timeline", f"job:{listed('list', 'jobs')[-1]['job']}")
        self.assertEqual(
            [one["name"] for one in self.read()["own"] + self.read()["call"]],
            ["decode"] * 3 + ["decode_images"] * 3,
        )

    def test_a_live_recording_includes_the_traces_of_clients(self) -> None:
        serving.push_digits(5)
        address = (
            serving.deploy(serving.python_config("digits", "batching: {size: 4}"), "--port", "0") + "/infer"
        )
        self.sweep(
            100_000, "--set", "parameters.layers.max=2", "--set", "parameters.width.max=9"
        )  # Short trials.
        parent = f"00-{'ab' * 16}-{'cd' * 8}-0"

        def record(seconds: int) -> bool:
            with subprocess.Popen(["troupe", "timeline", "--record", f"{seconds}s"]) as recording:
                while recording.poll() is None:
                    for sampled in "01":
                        serving.fetch(address, IMAGE, traceparent=parent + sampled)
                    time.sleep(0.05)
            return recording.returncode == 0 and all(
                self.read()[kind] for kind in ("request", "serve", "sweep")
            )

        # A recording must be longer than a trial, whose duration depends on the machine.
        self.assertTrue(any(record(seconds) for seconds in (2, 4, 8, 16, 32, 64)))
        self.assertEqual(
            {one["args"]["detail"].split()[-1] for one in self.read()["request"]}, {parent + "1"}
        )


if __name__ == "__main__":
    unittest.main()
