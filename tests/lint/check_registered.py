"""Usage: check_registered.py BUILD. Every C++ source is compiled, and every test script is run by ctest.

The exit status is 77 for a build without libtorch or CUDA, or with a sanitizer, which leaves out files."""

import os
import sys
from pathlib import Path

from checks import TOP
from checks.build_graph import read_units
from checks.changes import Repository
from checks.suites import read_ctest_tests

# The prefixes of the files that something other than the main build and ctest uses.
USED_ELSEWHERE = (
    "examples/end_to_end/",  # tools/test --ecosystem
    "runtime/device/cuda/absent.cpp",  # builds without CUDA
    "runtime/group/cuda/absent.cpp",
    "tests/autoscaler/kubernetes_test.py",  # tools/test --kubernetes
    "tests/ecosystem/",  # tools/test --ecosystem
    "tests/package/",  # the projects that the package tests build
    "tests/train/torch/emulated_device.cpp",  # builds with PyTorch's wheel
    "tools/backends/onnx.cpp",  # builds with ONNX Runtime
    "tools/bench/torch_training/main.cpp",  # builds with PyTorch's wheel
    "tools/lib/lint_plugin.cpp",  # tools/lint
    "tools/portable/launcher.cpp",  # tools/package
    "tools/trainer/",  # tools/install-trainer
)


def scripts_of_ctest(build):
    words = {word for test in read_ctest_tests(build) for word in test.get("command", [])}
    return {Path(word).resolve() for word in words if word.endswith(".py")}


def main():
    build = Path(sys.argv[1]).resolve()
    units = read_units(TOP, build)
    if os.environ.get("TROUPE_SANITIZE") or not {"test_torch", "emulated_cuda"} <= {
        unit.target for unit in units
    }:
        return 77
    repository = Repository(TOP)
    files = sorted(
        name for name in repository.files(repository.snapshot()) if not name.startswith(USED_ELSEWHERE)
    )
    compiled, scripts = {name for unit in units for name in unit.sources}, scripts_of_ctest(build)
    findings = [
        *(
            f"{name}: no target compiles this file; add it to one"
            for name in files
            if name.endswith(".cpp") and name not in compiled
        ),
        *(
            f"{name}: no test runs this file; register it in tests/CMakeLists.txt"
            for name in files
            if name.endswith("_test.py") and TOP / name not in scripts
        ),
    ]
    for finding in findings:
        print(f"ERROR: {finding}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
