"""Programs with sanitizers and coverage, linked with the uninstrumented library."""

import re
import unittest

from worker_case import WorkerCase


class ThreadSanitizer(WorkerCase):
    program = "worker_tsan"

    def setUp(self) -> None:
        super().setUp()
        self.env["TSAN_OPTIONS"] = "atexit_sleep_ms=0"

    def test_a_correct_program_has_no_reports(self) -> None:
        self.assertEqual(self.run_case("clean"), "")
        self.assertEqual(self.run_case("clean", TEST_IN_PROCESS="1"), "")

    def test_the_programs_races_are_reported(self) -> None:
        self.assertRegex(self.run_case("race_with_thread"), "data race .* in Store::race_on_member")
        self.assertRegex(
            self.run_case("race_between_actors", status=66, TEST_IN_PROCESS="1"),
            r"data race .* in Store::race\(",
        )


class AddressSanitizer(WorkerCase):
    program = "worker_asan"

    def setUp(self) -> None:
        super().setUp()
        self.env["GCOV_PREFIX"] = str(self.directory / "coverage")

    def test_the_error_quotes_the_report(self) -> None:
        self.run_case("use_after_free")
        error = (self.work / "error").read_text()
        self.assertRegex(
            error, r"(?s)heap-use-after-free.*#0 \S+ in Store::use_after_free.*freed by.*SUMMARY"
        )
        self.assertNotIn("Shadow byte", error)

    def test_only_the_programs_leaks_are_reported(self) -> None:
        self.assertEqual(self.run_case("clean"), "")
        output = self.run_case("leak")
        self.assertIn("in Store::leak", output)
        self.assertEqual(len(re.findall("leak of", output)), 1, output)

    def test_workers_write_their_coverage(self) -> None:
        self.run_case("race_with_thread")
        [counts] = (self.directory / "coverage").rglob("*.gcda")
        notes = "/" / counts.relative_to(self.directory / "coverage").with_suffix(".gcno")
        counts.with_suffix(".gcno").symlink_to(notes)
        summary = self.call("gcov", "--function-summaries", "--demangled-names", "--no-output", counts)
        self.assertRegex(summary, r"Function 'Store::race_with_thread\(\)'\nLines executed:100")


if __name__ == "__main__":
    unittest.main()
