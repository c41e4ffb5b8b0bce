"""Finds the files that have changed since a commit or since an earlier run of tools/test."""

import hashlib
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

# The last commit at which `tools/test --all` passed.
VERIFIED_COMMIT = "tools/lib/verified_commit"
EXEMPT = "tools/lib/lint_exempt"
# Each file of this commit has passed the linters since it last changed. It is the verified commit or a later one.
LINTED_COMMIT = "tools/lib/linted_commit"
# In a build directory: the snapshot of the files with which the tests last passed.
LAST_PASSED = "last_passed"
# The same for the quick tier alone.
QUICK_PASSED = "quick_passed"


def exempt_files(text: str) -> set[str]:
    return {line for line in text.splitlines() if not line.startswith("#")}


class Repository:
    def __init__(self, top: Path) -> None:
        self.top = top

    def git(self, *words: str, **variables: str) -> str:
        environment = os.environ | variables
        return subprocess.run(
            ["git", *words], cwd=self.top, env=environment, stdout=subprocess.PIPE, text=True, check=True
        ).stdout

    def resolve(self, revision: str) -> str | None:
        """Returns the tree of a revision, or None if this clone lacks it."""
        command = ["git", "rev-parse", "--quiet", "--verify", "--end-of-options", f"{revision}^{{tree}}"]
        return (
            subprocess.run(command, cwd=self.top, capture_output=True, text=True, check=False).stdout.strip()
            or None
        )

    def snapshot(self) -> str:
        """Returns a tree of the working directory, including uncommitted and untracked files."""
        with tempfile.TemporaryDirectory() as directory:
            index = Path(directory, "index")
            shutil.copy2(self.top / self.git("rev-parse", "--git-path", "index").strip(), index)
            self.git("add", "--all", GIT_INDEX_FILE=str(index))
            return self.git("write-tree", GIT_INDEX_FILE=str(index)).strip()

    def stamp(self) -> str:
        """Changes whenever a file that git does not ignore is written, even if its content is restored afterward."""
        names = sorted(
            self.git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")[:-1]
        )
        times = {
            name: os.lstat(self.top / name).st_mtime_ns for name in names if os.path.lexists(self.top / name)
        }
        return hashlib.sha256(repr(times).encode()).hexdigest()

    def files(self, tree: str) -> set[str]:
        return set(self.git("ls-tree", "-r", "-z", "--name-only", tree).split("\0")) - {""}

    def changed(self, base: str | None, tree: str) -> set[str]:
        """Includes deleted files. Without a base, every file counts as changed."""
        if base is None:
            return self.files(tree)
        return set(self.git("diff", "-z", "--name-only", "--no-renames", base, tree).split("\0")) - {""}

    def verified_commit(self) -> str | None:
        """Returns None if the clone lacks that commit, for example because it is shallow."""
        return self.read_revision(self.top / VERIFIED_COMMIT)

    def linted_commit(self) -> str | None:
        """Returns None if the clone lacks that commit."""
        return self.read_revision(self.top / LINTED_COMMIT)

    def read_revision(self, path: Path) -> str | None:
        revision = path.read_text().strip() if path.exists() else ""
        return revision if revision and self.resolve(revision) else None

    def base_of_changes(self, build: Path) -> tuple[str | None, str]:
        """Returns the latest state that is known to pass the tests, and its description."""
        if passed := self.read_revision(build / LAST_PASSED):
            return passed, "the last passing run"
        if self.resolve("origin/main"):
            return self.git("merge-base", "HEAD", "origin/main").strip(), "origin/main"
        if verified := self.verified_commit():
            return verified, f"commit {verified[:8]}"
        return None, "the first commit"

    def record_linted(self, tree: str) -> bool:
        """Records HEAD as linted. Returns false if HEAD does not consist of exactly the checked files."""
        if self.changed("HEAD", tree) - {VERIFIED_COMMIT, LINTED_COMMIT}:
            return False
        (self.top / LINTED_COMMIT).write_text(self.git("rev-parse", "HEAD"))
        return True

    def record_verified(self, tree: str) -> bool:
        """Records HEAD as linted and verified. Returns false if HEAD does not consist of exactly the tested files."""
        if not self.record_linted(tree):
            return False
        shutil.copyfile(self.top / LINTED_COMMIT, self.top / VERIFIED_COMMIT)
        return True
