"""What differs when the programs under test are built with a sanitizer."""

import os
import unittest

SANITIZER = os.environ.get("TROUPE_SANITIZE", "")
SLOWDOWN = 5 if SANITIZER else 1  # The factor of the time limits, as in tests/register.cmake.
ADDS_MEMORY = "a sanitizer adds its own memory to every process"

measures_memory = unittest.skipIf(SANITIZER, ADDS_MEMORY)
