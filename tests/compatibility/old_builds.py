"""Builds the `troupe` command of a release, and this directory's programs against its library, from the git history."""

import os
import re
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
COMMITS = {"0.1": "f7f83ad", "0.2": "ff7d47d", "0.3": "f6706ad8", "0.4": "0b89f54c"}
OPTIONS = {
    # Without optimization, this release compiles in less than half the time.
    "0.1": ["-DCMAKE_BUILD_TYPE=None", "-DTROUPE_TESTS=OFF", "-DTROUPE_CUDA=OFF", "-DTROUPE_TORCH=OFF"],
    # The options of the release preset, so that ccache reuses what any checkout of this release has compiled.
    "0.2": ["-DCMAKE_BUILD_TYPE=RelWithDebInfo"],
    # Its tests define programs with the same names as programs.cmake.
    "0.3": ["-DCMAKE_BUILD_TYPE=RelWithDebInfo", "-DTROUPE_TESTS=OFF"],
    "0.4": ["-DCMAKE_BUILD_TYPE=Release", "-DTROUPE_TESTS=OFF"],
}
# The releases do not compile with Debian 12's Cap'n Proto and a newer GCC than Debian 12's.
DEBIAN_COMPILER = "/usr/bin/c++"
# Release 0.1 compiles each file separately. It borrows the unity build of 0.2 for these targets.
BATCHED = {"core": "troupe_core", "gcs": "troupe_gcs", "runtime": "troupe_runtime", "actors": "troupe_actors", "tools": "troupe"}


def run(*command, **options):
    return subprocess.run([str(word) for word in command], check=True, **options)


def git(*words):
    return run("git", "-C", TOP, *words, stdout=subprocess.PIPE).stdout


def append(path, text):
    with path.open("a") as file:
        file.write(text + "\n")


def extract(release, directory):
    """Only the build files are changed; the C++ sources stay as they were released."""
    partial = directory.with_suffix(".partial")
    partial.mkdir(parents=True, exist_ok=True)
    run("tar", "-x", "-C", partial, input=git("archive", COMMITS[release]))
    if release == "0.1":
        (partial / "tools/cmake/troupe_batches.cmake").write_bytes(git("show", f"{COMMITS['0.2']}:tools/cmake/troupe_batches.cmake"))
        append(partial / "tools/cmake/troupe_targets.cmake", "include(troupe_batches)")
        for layer, target in BATCHED.items():
            append(partial / layer / "CMakeLists.txt", f"troupe_batches({target})")
    append(partial / "CMakeLists.txt", 'include("${COMPATIBILITY_PROGRAMS}")')
    partial.rename(directory)


def source_of(release: str, current: Path) -> Path:
    return current / "compatibility" / f"{COMMITS[release]}-source"


def cached(build: Path, name: str) -> str:
    """Returns a variable from the CMake cache of a build directory."""
    return re.findall(rf"(?m)^{name}:\w+=(.*)$", (build / "CMakeCache.txt").read_text())[0]


def build(release, current, targets=("troupe", "compatibility_programs")):
    """Returns the directory of the release's programs, below the build directory `current`. A second run is incremental."""
    source = source_of(release, current)
    if not source.exists():
        extract(release, source)
    binaries = source / "build" / "release"
    options = [*OPTIONS[release], f"-DPFR_INCLUDE={cached(current, 'PFR_INCLUDE')}", f"-DCOMPATIBILITY_PROGRAMS={HERE}/programs.cmake"]
    options.append(f"-DCMAKE_CXX_COMPILER={DEBIAN_COMPILER}")
    run("cmake", "-GNinja", "-S", source, "-B", binaries, *options, stdout=subprocess.DEVNULL)
    run("ninja", "-C", binaries, "-j", os.environ.get("TROUPE_JOBS", os.cpu_count()), *targets)
    return binaries / "bin"
