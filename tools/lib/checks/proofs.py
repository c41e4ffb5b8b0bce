"""The ecosystem suite as tests, so that `tools/test --all` can continue in the middle of it."""

import os
from pathlib import Path

from checks import TOP
from checks.suites import SLOW, Test

ECOSYSTEM = "ecosystem"
# The first test also installs the packages.
TIMEOUT_SECONDS = 3 * 3600


def proof_tests(build: Path) -> list[Test]:
    """The tests run one at a time, and start last."""
    properties = {
        "COST": -1,
        "ENVIRONMENT": [f"PATH={build}/bin:{os.environ['PATH']}", "PYTHONDONTWRITEBYTECODE=1"],
        "RESOURCE_LOCK": ECOSYSTEM,
        "SKIP_RETURN_CODE": 77,
        "TIMEOUT": TIMEOUT_SECONDS,
        "WORKING_DIRECTORY": TOP,
    }
    tests = []
    ecosystem = TOP / "tests/ecosystem"
    for script in sorted(ecosystem.rglob("*_test.py")):
        module = ".".join(script.relative_to(ecosystem).with_suffix("").parts)
        command = (str(ecosystem / "run"), str(build / "bin"), module)
        tests.append(Test(f"Ecosystem.{module}", (ECOSYSTEM, SLOW), command, dict(properties)))
    return tests
