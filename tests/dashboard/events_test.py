"""The morning after: what failed, and why; who uses the memory; alarms."""

import os
import pwd
import signal
import unittest
from unittest import mock

from watching import WITH_GPUS, Watching, listed, metric, support, troupe


class Events(Watching):
    def test_a_crashed_program_differs_from_one_that_ended(self) -> None:
        self.start("watched", "well").communicate()
        self.start("watched", "badly").send_signal(signal.SIGKILL)
        self.soon(lambda: listed("events", "--failed", "watched badly"))
        (event,) = listed("events", "--failed", "--since", "1h", "watched badly")
        self.assertIn("crashed", event["causes"][0])
        self.assertEqual((event["kind"], event["user"].split("@")[0]), ("job", pwd.getpwuid(os.getuid()).pw_name))
        self.assertEqual([(one["kind"], one["what"]) for one in listed("events", "watched well")], [("job", "has ended"), ("actor", "has ended")])
        self.assertIn("watched badly", troupe("list", "jobs", "--state", "ended"))

    def test_a_submitted_command_that_fails(self) -> None:
        support.run("job", "submit", "--wait", "--", "sh", "-c", "exit 3", check=False)
        self.soon(lambda: "status 3" in troupe("events", "--failed", "job submit"))
        self.assertEqual(len(listed("events", "--failed", "job submit")), 1)
        self.soon(lambda: "status 3" in troupe("list", "jobs", "--state", "ended"))

    def test_sweeps_and_models_that_fail(self) -> None:
        support.run("sweep", "run", "false", "x=1,2", check=False)
        support.push("broken", {"model.py": "raise RuntimeError('it is broken')"})
        support.run("serve", "deploy", "broken", "--port", "0", check=False)
        self.soon(lambda: all(words in troupe("events", "--failed") for words in ("2 of 2 trials failed", "deploying broken")))

    def test_restarts_have_their_cause_and_a_loop_is_an_alarm(self) -> None:
        program = self.start("watched", "loop", "3")
        self.assertEqual([one["what"] for one in listed("events", "status", "7")], ["restarts"] * 3)
        self.assertRegex(troupe("status"), r"alert: actor .*Model loop.* is in a restart loop.*status 7")
        self.assertEqual(metric('troupe_alarms{cause="restart_loop"}'), 1)
        program.communicate()
        self.soon(lambda: "restart loop" not in troupe("status"))

    def test_a_node_that_is_asked_to_end_has_not_failed(self) -> None:
        self.node("asked").terminate()
        self.soon(lambda: "node asked has left" in troupe("events"))

    @unittest.skipIf(os.environ.get("TROUPE_SANITIZE"), "a sanitizer adds its own memory to every process")
    def test_who_uses_the_memory(self) -> None:
        self.start("watched", "modest")
        self.start("watched", "hungry", "80")
        self.soon(lambda: listed("list", "actors", "--sort", "memory")[0]["memory"] >= 80 << 20)
        self.assertRegex(troupe("top", "--sort", "memory"), r"NAME\n.*MiB.*hungry\n")
        self.assertEqual(listed("list", "actors", "--node", "nowhere"), [])
        self.assertEqual({one["phase"] for one in listed("list", "actors", "--state", "alive")}, {"alive"})
        self.assertIn("restarting", support.run("list", "actors", "--state", "running", check=False).stderr)

    def test_an_idle_gpu_what_it_costs_and_its_lost_node(self) -> None:
        node = self.node("dear", "--cpus", "4", "--gpus", "2", "--gpu-idle", "1ms", "--price", "3600", **WITH_GPUS)
        self.start("watched", "gpu")
        job = next(one["job"] for one in listed("list", "actors", "--node", "dear") if one["name"] == "gpu")
        self.soon(lambda: f"GPU 0 of node dear is reserved by job {job}" in troupe("status"))
        self.assertEqual(metric('troupe_gpu_busy_ratio{gpu="1",node="dear"}'), 0.85)
        self.soon(lambda: metric(f'troupe_job_cost_total{{job_id="{job}"}}') > 0)
        node.kill()
        self.soon(lambda: "node dear is lost" in troupe("events", "--failed", "--node", "dear"))
        self.assertIn("on dear restarts", troupe("events", "--job", str(job)))
        self.assertNotIn("GPU 0", troupe("status"))
        self.assertEqual(metric('troupe_gpu_busy_ratio{gpu="1",node="dear"}'), -1)

    def test_a_new_head_has_the_events_and_is_told_the_gauges(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, TROUPE_HOME=str(self.folder)))
        del os.environ["TROUPE_HEAD"]
        head = self.start("troupe", "head", "--port", "0", until="listening")
        self.node("stays", "--cpus", "1")
        self.start("watched", "loop", "1")
        held = r'held_bytes{odd="a\"\\\n?"}'
        self.soon(lambda: metric(held) == 1 << 20)
        before = listed("events")
        head.kill()
        self.start("troupe", "head", "--port", "0", until="listening")
        self.soon(lambda: metric(held) == 1 << 20)
        self.assertEqual(listed("events")[: len(before)], before)
        self.assertIn("restarts", [one["what"] for one in before])


if __name__ == "__main__":
    unittest.main()
