"""The Python examples of docs/concepts. The blocks of a page run in order, as one program."""

import re
import sys
import unittest

from python_case import PACKAGES
from support import TOP
from support.cluster import ClusterCase

PAGES = sorted((TOP / "docs/concepts").glob("*.md"))


def examples_of(page):
    return re.findall(r"(?ms)^```python\n(.*?)^```", page.read_text())


class Concepts(ClusterCase):
    def test_the_examples_run(self):
        for page in filter(examples_of, PAGES):
            with self.subTest(page.name):
                (script := self.work / f"{page.stem}_page.py").write_text("\n".join(examples_of(page)))
                self.call(
                    "troupe",
                    "run",
                    "--local",
                    "--cpus",
                    "4",
                    "--gpus",
                    "1",
                    sys.executable,
                    script,
                    PYTHONPATH=str(PACKAGES),
                )

    def test_a_page_with_only_cpp_examples_says_so(self):
        without_python = [page for page in PAGES if "```cpp" in page.read_text() and not examples_of(page)]
        self.assertEqual(
            [page.name for page in without_python if "only in C++" not in " ".join(page.read_text().split())],
            [],
        )


if __name__ == "__main__":
    unittest.main()
