"""The ecosystem and compatibility suites as tests, so that `tools/test --all` can continue in the middle of them."""

import os
from pathlib import Path

from checks import TOP
from checks.suites import SLOW, Test

ECOSYSTEM = "ecosystem"
COMPATIBILITY_PARTS = ("state", "mixed", "examples")
# The first test of a suite also installs its packages, or builds the releases.
TIMEOUT_SECONDS = 3 * 3600


def proof_tests(build: Path) -> list[Test]:
    """The tests of one suite run one at a time, and start last."""

    def test(name: str, component: str, *command: str | Path) -> Test:
        properties = {
            "COST": -1,
            "ENVIRONMENT": [f"PATH={build}/bin:{os.environ['PATH']}", "PYTHONDONTWRITEBYTECODE=1"],
            "RESOURCE_LOCK": component,
            "SKIP_RETURN_CODE": 77,
            "TIMEOUT": TIMEOUT_SECONDS,
            "WORKING_DIRECTORY": TOP,
        }
        return Test(name, (component, SLOW), tuple(map(str, command)), properties)

    tests = []
    ecosystem, compatibility = TOP / "tests/ecosystem", TOP / "tests/compatibility"
    for script in sorted(ecosystem.rglob("*_test.py")):
        module = ".".join(script.relative_to(ecosystem).with_suffix("").parts)
        tests.append(test(f"Ecosystem.{module}", ECOSYSTEM, ecosystem / "run", build / "bin", module))
    for release in sorted(path.stem for path in (compatibility / "interface/recorded").glob("*.txt")):
        for part in COMPATIBILITY_PARTS:
            arguments = (compatibility / "releases.py", build, "--only", part, release)
            tests.append(test(f"Releases.{release}.{part}", "compatibility", "/usr/bin/python3", *arguments))
    return tests
