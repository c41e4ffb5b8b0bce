"""Each public header that declares something refuses _GLIBCXX_DEBUG."""

import unittest
from pathlib import Path

from support.processes import run

TOP = Path(__file__).resolve().parents[2]
WITHOUT_CONTAINERS = {"version.h", "with_type.h"}


class DebugContainers(unittest.TestCase):
    def test_headers_refuse_them(self) -> None:
        for header in sorted((TOP / "actors/troupe").glob("*.h")):
            if header.name not in WITHOUT_CONTAINERS:
                options = [
                    "-std=c++23",
                    "-D_GLIBCXX_DEBUG",
                    "-MM",
                    "-MG",
                    "-nostdinc",
                    f"-I{TOP}",
                    f"-I{TOP}/actors",
                ]
                self.assertIn(
                    "Troupe cannot be used with _GLIBCXX_DEBUG",
                    run("c++", *options, "-xc++", header, status=1).stderr,
                    header,
                )


if __name__ == "__main__":
    unittest.main()
