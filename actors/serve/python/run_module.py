"""Runs a module as `python -m` does, but without the working directory in the module search path."""

import runpy
import sys

if __name__ == "__main__":
    runpy.run_module(sys.argv.pop(1), run_name="__main__", alter_sys=True)
