"""The time limits of loading, warm-up, requests and streams."""

import unittest

from support import serving
from support.waiting import wait_until

from python_versions import DECLARED, ONE, logging_model, number, refuse, serve


class Timeouts(unittest.TestCase):
    def test_the_load_and_the_warmup_have_their_own_limits(self):
        self.assertIn("(load_timeout)", refuse("slow", "import time\ntime.sleep(1000)", "load_timeout: 1s"))
        stuck = DECLARED + "import time\ndef predict(model, inputs): time.sleep(1000)"
        self.assertIn("(warmup_timeout)", refuse("slow", stuck, "warmup_timeout: 200ms"))

    def test_a_first_call_may_outlast_the_timeout(self):
        gate, calls = serving.temporary_directory() / "gate", serving.temporary_directory() / "calls"
        code = f"""
import os, time
def predict(model, inputs):
    print("started", file=open("{calls}", "a"), flush=True)
    while not os.path.exists("{gate}"): time.sleep(0.01)
    print("finished", file=open("{calls}", "a"), flush=True)
    return 1
"""
        address = serve("cold", code, "timeout: 200ms", "hang_timeout: 200ms") + "/infer"
        wait_until(lambda: serving.fetch(address, ONE) and calls.exists())
        self.assertEqual([serving.fetch(address, ONE)[0] for _ in range(5)], [504] * 5)
        gate.touch()
        wait_until(lambda: serving.fetch(address, ONE)[0] == 200)
        self.assertEqual(calls.read_text().split()[:2], ["started", "finished"])

    def test_a_replica_that_hangs_is_restarted(self):
        address = serve("hung", DECLARED + logging_model()[1], "timeout: 1s", "hang_timeout: 1s") + "/infer"
        self.assertIn(serving.fetch(address, number(10_000))[0], (500, 504))
        wait_until(lambda: serving.fetch(address, ONE)[0] == 200)

    def test_an_endless_generation_ends_and_frees_its_replica(self):
        for placement in ("", "cpus: 0.5"):
            address = serve("endless", logging_model()[1], "timeout: 1s", "stream_timeout: 2s", placement)
            self.assertEqual(serving.fetch(address + "/generate", {"text_input": "forever"})[0], 504)
            last_event = (
                serving.fetch(address + "/generate_stream", {"text_input": "forever"})[1]
                .strip()
                .splitlines()[-1]
            )
            self.assertIn("time limit (stream_timeout)", last_event)
            wait_until(lambda at=address: "done" in serving.fetch(at + "/generate", {"text_input": "a"})[1])


if __name__ == "__main__":
    unittest.main()
