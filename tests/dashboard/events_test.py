"""Events with their causes, the memory use of actors, and alerts."""

import os
import pwd
import signal
import unittest
from unittest import mock

from support import serving
from support.processes import troupe
from support.sanitizers import measures_memory
from support.waiting import wait_until

from monitoring_case import WITH_GPUS, MonitoringCase, listed, metric


class Events(MonitoringCase):
    def test_a_crashed_program_differs_from_one_that_exited(self) -> None:
        self.start_watched("well").communicate()
        self.start_watched("badly").send_signal(signal.SIGKILL)
        wait_until(lambda: listed("events", "--failed", "watched badly"))
        (event,) = listed("events", "--failed", "--since", "1h", "watched badly")
        self.assertIn("crashed", event["causes"][0])
        self.assertEqual(
            (event["kind"], event["user"].split("@")[0]), ("job", pwd.getpwuid(os.getuid()).pw_name)
        )
        self.assertEqual(
            [(one["kind"], one["what"]) for one in listed("events", "watched well")],
            [("job", "has ended"), ("actor", "has ended")],
        )
        self.assertIn("watched badly", troupe("list", "jobs", "--state", "ended").stdout)

    def test_a_submitted_command_that_fails(self) -> None:
        troupe("job", "submit", "--wait", "--", "sh", "-c", "exit 3", status=None)
        wait_until(lambda: "status 3" in troupe("events", "--failed", "job submit").stdout)
        self.assertEqual(len(listed("events", "--failed", "job submit")), 1)
        wait_until(lambda: "status 3" in troupe("list", "jobs", "--state", "ended").stdout)

    def test_sweeps_and_models_that_fail(self) -> None:
        troupe("sweep", "run", "false", "x=1,2", status=None)
        serving.push("broken", {"model.py": "raise RuntimeError('it is broken')"})
        troupe("serve", "deploy", "broken", "--port", "0", status=None)
        wait_until(
            lambda: all(
                expected in troupe("events", "--failed").stdout
                for expected in ("2 of 2 trials failed", "deploying broken")
            )
        )

    def test_restarts_have_their_cause_and_a_loop_raises_an_alert(self) -> None:
        program = self.start_watched("loop", "3")
        self.assertEqual([one["what"] for one in listed("events", "status", "7")], ["restarts"] * 3)
        self.assertRegex(
            troupe("status").stdout, r"alert: actor .*Model loop.* is in a restart loop.*status 7"
        )
        self.assertEqual(metric('troupe_alarms{cause="restart_loop"}'), 1)
        program.communicate()
        wait_until(lambda: "restart loop" not in troupe("status").stdout)

    def test_a_terminated_node_has_not_failed(self) -> None:
        self.add_node("asked").terminate()
        wait_until(lambda: "node asked has left" in troupe("events").stdout)

    @measures_memory
    def test_actors_are_sorted_by_memory(self) -> None:
        self.start_watched("modest")
        self.start_watched("hungry", "80")
        wait_until(lambda: listed("list", "actors", "--sort", "memory")[0]["memory"] >= 80 << 20)
        self.assertRegex(troupe("top", "--sort", "memory").stdout, r"NAME\n.*MiB.*hungry\n")
        self.assertEqual(listed("list", "actors", "--node", "nowhere"), [])
        self.assertEqual({one["phase"] for one in listed("list", "actors", "--state", "alive")}, {"alive"})
        self.assertIn("restarting", troupe("list", "actors", "--state", "running", status=None).stderr)

    def test_an_idle_gpu_has_an_alert_and_a_cost_until_its_node_is_lost(self) -> None:
        node = self.add_node(
            "dear", "--cpus", "4", "--gpus", "2", "--gpu-idle", "1ms", "--price", "3600", **WITH_GPUS
        )
        self.start_watched("gpu")
        job = next(one["job"] for one in listed("list", "actors", "--node", "dear") if one["name"] == "gpu")
        wait_until(lambda: f"GPU 0 of node dear is reserved by job {job}" in troupe("status").stdout)
        self.assertEqual(metric('troupe_gpu_busy_ratio{gpu="1",node="dear"}'), 0.85)
        wait_until(lambda: metric(f'troupe_job_cost_total{{job_id="{job}"}}') > 0)
        node.kill()
        wait_until(lambda: "node dear is lost" in troupe("events", "--failed", "--node", "dear").stdout)
        self.assertIn("on dear restarts", troupe("events", "--job", str(job)).stdout)
        self.assertNotIn("GPU 0", troupe("status").stdout)
        self.assertEqual(metric('troupe_gpu_busy_ratio{gpu="1",node="dear"}'), -1)

    def test_a_restarted_head_keeps_the_events_and_receives_the_gauges(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, TROUPE_HOME=str(self.directory)))
        del os.environ["TROUPE_HEAD"]
        head = self.start_head("--port", "0")
        self.add_node("stays", "--cpus", "1")
        self.start_watched("loop", "1")
        held = r'held_bytes{odd="a\"\\\n?"}'
        wait_until(lambda: metric(held) == 1 << 20)
        before = listed("events")
        head.kill()
        self.start_head("--port", "0")
        wait_until(lambda: metric(held) == 1 << 20)
        self.assertEqual(listed("events")[: len(before)], before)
        self.assertIn("restarts", [one["what"] for one in before])


if __name__ == "__main__":
    unittest.main()
