"""The equivalent of `python -m unittest`, as a script that tests/run can start."""

import unittest

unittest.main(module=None)
