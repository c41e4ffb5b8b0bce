"""Workers report their crashes and exit like C++ programs."""

import os
import signal
import unittest

from worker_case import WorkerCase

EXIT_HANDLERS = ["atexit", "global", "static", "thread_local"]


class Lifecycle(WorkerCase):
    program = "worker_lifecycle"

    def lines(self, name: str) -> list[str]:
        return sorted((self.work / name).read_text().split())

    @unittest.skipIf(os.environ.get("TROUPE_SANITIZE"), "the sanitizer handles these signals")
    def test_a_crash_names_the_method_and_its_stack(self) -> None:
        faults = {
            "null": signal.SIGSEGV,
            "call": signal.SIGSEGV,
            "overflow": signal.SIGSEGV,
            "bus": signal.SIGBUS,
        }
        faults |= {"abort": signal.SIGABRT, "terminate": signal.SIGABRT, "heap": signal.SIGABRT}
        faults |= {"arithmetic": signal.SIGFPE, "instruction": signal.SIGILL}
        for how, number in faults.items():
            with self.subTest(how):
                log, _, error = self.run_case("crash", how).partition("error: actor died")
                function = "recurse" if how == "overflow" else "cause_fault"
                self.assertRegex(error, rf"{number.name} .*in Subject::crash of actor")
                self.assertIn(f"frame: {function}(", error)
                self.assertIn(f"signal: {number.value}\n", error)
                self.assertIn(f" {function}(", log)
                self.assertEqual("the last words" in error, how == "terminate")
        self.assertRegex(self.run_case("crash", "thread"), r"(?s)outside of any method.*frame: cause_fault")
        self.assertRegex(
            self.run_case("crash_in_task", "null"),
            r"(?s)SIGSEGV .*in the function crash_in_task.*frame: cause_fault",
        )

    def test_the_programs_signal_handler_stays(self) -> None:
        self.assertIn("status 42", self.run_case("crash", "abort", TEST_OWN_HANDLER="1"))

    def test_a_nested_exception_is_in_the_error(self) -> None:
        self.assertRegex(self.run_case("nested"), r"the outer failure\s+caused by: the inner cause")

    def test_a_graceful_exit_runs_destructors_and_the_workers_own_handlers(self) -> None:
        for case in ("end_of_job", "light", "killed", "last_handle", "idle_task_worker"):
            with self.subTest(case):
                self.assertEqual(self.run_case(case), "")
                self.assertEqual(self.lines("exits"), EXIT_HANDLERS)
                self.assertEqual(self.lines("main"), ["atexit"])
        self.run_case("end_of_job", "without_handlers")
        self.assertEqual(self.lines("exits"), [])
        self.run_case("detached")
        self.node.terminate()
        self.node.wait(self.timeout)
        self.assertEqual(self.lines("exits"), EXIT_HANDLERS)


if __name__ == "__main__":
    unittest.main()
