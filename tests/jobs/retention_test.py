"""What the head and the nodes remember has limits, and the audit log says what it has dropped."""

import json
import unittest

from support.job_cluster import JobCluster, JobsCase

LONG_WORD = "x" * 900


class Retention(JobsCase):
    def test_the_audit_log_is_rotated_and_records_each_deleted_file(self):
        cluster = self.new_cluster("--keep-audit", "128KiB")
        state = cluster.directory / "home/head"
        (state / "audit-of-mine.jsonl").write_text("")
        submitted, seen = [], set()
        for _ in range(160):
            submitted.append(f"job {cluster.submit('--hold', '--', 'echo', LONG_WORD)}")
            seen |= {path.name for path in state.glob("audit-[0-9]*.jsonl")}
        rotated = sorted(state.glob("audit-[0-9]*.jsonl"))
        self.assertEqual(len(rotated), 31)
        self.assertTrue((state / "audit-of-mine.jsonl").exists())
        entries = [
            json.loads(line)
            for path in (*rotated, state / "audit.jsonl")
            for line in path.read_text().splitlines()
        ]
        kept = [entry["target"] for entry in entries if entry["action"] == "submit"]
        self.assertLess(len(kept), len(submitted))
        self.assertEqual(kept, submitted[-len(kept) :])
        deleted = [entry["target"] for entry in entries if entry["action"] == "delete audit file"]
        self.assertEqual(deleted, sorted(seen - {path.name for path in rotated}))

        cluster.kill_head()
        cluster.start_head()
        self.assertEqual(cluster.records("audit", "--limit", "50"), entries[-50:])

    def test_old_usage_records_are_summed_up_and_old_events_are_dropped(self):
        cluster = self.new_cluster("--keep-usage", "128", "--keep-events", "10")
        cluster.start_node("a", "--cpus", "4")
        cluster.run("job", "wait", cluster.submit("--array", "1-200", "--", "true"))
        self.assertEqual([row["attempts"] for row in cluster.records("job", "usage")], [200])
        self.assertIn("whole UTC days", cluster.text("job", "usage", "--since", "1h"))
        self.assertEqual(len(json.loads(cluster.run("events", "--json").stdout)), 10)

    def test_a_small_audit_log_is_refused(self):
        cluster = self.enterContext(JobCluster())
        self.assertIn("at least 128KiB, got 1KiB", cluster.text("head", "--keep-audit", "1KiB", status=2))


if __name__ == "__main__":
    unittest.main()
