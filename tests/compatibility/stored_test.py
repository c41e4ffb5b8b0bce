#!/usr/bin/env python3
"""Opens the state that each release wrote (write_state.py) with the current build, and checks the values.

The state comes from samples/, or from the directory in TROUPE_SAMPLES. No program of a release is needed."""

import unittest

from release_0_1 import Release01
from release_0_2 import Release02
from release_0_3 import Release03
from release_0_4 import Release04
from release_0_5 import Release05

__all__ = ["Release01", "Release02", "Release03", "Release04", "Release05"]

if __name__ == "__main__":
    unittest.main()
