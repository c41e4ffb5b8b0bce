"""The checks of the sample of release 0.1."""

import os
from pathlib import Path

from support.waiting import wait_until

from stored_case import NOTES, OLD_ORDER, Stored
from upgrading import (
    ROOT,
)


class Release01(Stored):
    release = "0.1"

    def account_journal(self) -> Path:
        (journal,) = [
            path for path in (ROOT / "n2").rglob("journal") if not path.with_name("snapshot").exists()
        ]
        return journal

    def test_head_store_and_unambiguous_journals(self) -> None:
        self.start_cluster()
        self.check_notes()
        self.check_head_store()

    def test_ambiguous_journal_is_refused_until_a_program_states_the_order(self) -> None:
        journal = self.account_journal()
        written = journal.read_bytes()
        cluster = self.start_cluster()
        reason = self.reason_for_waiting("account", "TROUPE_JOURNAL_METHODS")
        self.assertRegex(reason, r"written by release 0\.1.* fit withdraw and deposit")
        self.assertEqual(journal.read_bytes(), written)

        self.call("accounts", "take-over", "account", TROUPE_JOURNAL_METHODS=OLD_ORDER)
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        self.assertEqual(self.result("accounts", "deposit", "account"), "1060")
        self.crash(*cluster)
        self.start_cluster()
        self.assertEqual(self.result("accounts", "balance", "account"), "1060")

    def test_ambiguous_journal_needs_the_order_from_its_node_only_once(self) -> None:
        journal = self.account_journal()
        cluster = self.start_cluster(TROUPE_JOURNAL_METHODS=f"other=a,b;{OLD_ORDER}")
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")
        wait_until(
            journal.with_name("snapshot").exists,
            lambda: "the replayed calls were not replaced with a snapshot",
        )
        self.crash(*cluster)
        self.start_cluster()
        self.assertEqual(self.result("accounts", "balance", "account"), "1050")

    def test_journal_of_a_node_without_state_is_kept_and_adopted(self) -> None:
        nodes = ROOT / "home" / "nodes"
        unused_pid = 2**22 + 1  # Above the kernel's limit, so these nodes count as exited.
        (old,) = nodes.glob("n1.*")
        old = old.rename(nodes / f"n1.{unused_pid}")
        os.utime(old, (0, 0))
        (stray,) = old.glob("journals/*/journal")
        # A starting node deletes all but the newest directories of exited nodes.
        newer = [nodes / f"other.{unused_pid + number}" for number in range(1, 21)]
        for directory in newer:
            directory.mkdir()
        self.start_cluster()
        self.assertFalse(all(directory.exists() for directory in newer))
        self.assertEqual(self.result("accounts", "read", "without_state"), NOTES)
        self.assertTrue((ROOT / "home" / "journals" / "n1" / stray.parent.name / "journal").exists())
        self.assertFalse(stray.exists())
