"""What differs when the programs under test are built with a sanitizer."""

import os
import unittest

SANITIZER = os.environ.get("TROUPE_SANITIZE", "")
SLOWDOWN = int(
    os.environ.get("TROUPE_TEST_SLOWDOWN", "1")
)  # The factor of all time limits, from tests/register.cmake.
# The endings of the names of the variables that every process needs. Python loads the sanitizer through LD_PRELOAD.
SANITIZER_VARIABLES = ("SAN_OPTIONS", "LD_PRELOAD", "PYTHONMALLOC")
ADDS_MEMORY = "a sanitizer adds its own memory to every process"

measures_memory = unittest.skipIf(SANITIZER, ADDS_MEMORY)
