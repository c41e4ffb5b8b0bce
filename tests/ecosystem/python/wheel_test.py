"""pip builds the package from the repository, and it works in a new virtual environment."""

import os
import sys

from support import TOP
from support.ecosystem import EcosystemCase, slow

PROGRAM = """
import troupe

@troupe.remote
class Counter:
    def add(self, n: int) -> int:
        return n + 40

print(Counter.remote().add.remote(2).get(), troupe.__file__)
"""


class Wheel(EcosystemCase):
    timeout = 3600

    @slow
    def test_pip_installs_the_package_and_the_command(self):
        self.call(sys.executable, "-m", "venv", "venv")
        programs = self.work / "venv/bin"
        wheel = os.environ.get("TROUPE_TEST_WHEEL")  # A wheel of tools/package.
        # With CMake's default compiler, ccache has the objects of the release build.
        self.env.setdefault("CXX", "c++")
        self.call(programs / "pip", "install", wheel or f"git+file://{TOP}")
        self.assertIn("Name: troupe-cluster", self.call(programs / "pip", "show", "troupe-cluster"))
        self.env["PATH"] = "/usr/bin:/bin"
        self.assertRegex(self.call(programs / "python", "-c", PROGRAM), f"42 {self.work}/venv/")
        self.assertRegex(
            self.call(programs / "troupe", "run", "--local", programs / "python", "-c", PROGRAM), "^42 "
        )
        self.assertEqual(
            {path.name for path in self.work.glob("venv/lib/*/site-packages/troupe/*")}
            & {"py.typed", "_native.pyi"},
            {"py.typed", "_native.pyi"},
        )
