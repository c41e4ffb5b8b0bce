#!/usr/bin/env python3
"""Tests this build against the releases in the git history. `tools/test --compatibility` runs this.

examples  compiles the unchanged examples and snippets of each release against this build, and runs them
state     builds each release, lets it write state, and opens that state with this build (stored_test.py)
mixed     builds each release, and combines its heads, nodes and programs with this build's (mixed_test.py)"""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile

import old_builds
from old_builds import COMMITS, HERE, TOP, run

PARTS = ("examples", "state", "mixed")
LOCAL = "troupe run --local --cpus 4"
TWO_NODES = "troupe run --local --nodes 2 --cpus 4"
# Each command runs in a shell in the release's directory, with its programs in PATH, and must exit with status 0.
COMMON = [
    f'test "$({LOCAL} hello)" = 42',
    f'test "$({LOCAL} snippet_first)" = 42',
    f"{LOCAL} --gpus 2 snippets",
    f"{TWO_NODES} digits --kill --verify",
    f"! command -v conv || {TWO_NODES} conv",
]
SINCE_02 = [
    *COMMON,
    *(f"{LOCAL} {name}" for name in ("halo_exchange", "monte_carlo", "publish_subscribe")),
    f"{LOCAL} sh -c 'warehouse && order'",
    f"{LOCAL} tree_reduction 20000000",
    f"{LOCAL} word_count examples/README.md",
    *(f"{LOCAL} snippet_{name}" for name in ("builds", "function", "gang", "metrics", "training")),
    f"{LOCAL} --gpus 2 snippet_work",
    f"{LOCAL} snippet_data docs",
    f'{LOCAL} snippet_sweep "$TMPDIR/sweep"',
    f"! command -v snippet_torch_training || {LOCAL} snippet_torch_training",
    f"rm -rf sweeps; {LOCAL} troupe sweep run examples/sweep_digits/sweep.yaml --trials 10",
    f"rm -rf sweeps; {LOCAL} troupe sweep run examples/sweep_digits/python.yaml --trials 2",
    f"{LOCAL} python3 examples/serve_digits/update.py",
    f"{TWO_NODES} python3 examples/queue/share.py",
    "python3 examples/autoscale/grow.py",
    *(f"docs/guides/run docs/guides/{name}.md $PWD/build/release/bin" for name in ("autoscaling", "jobs", "serving")),
]
SINCE_03 = [
    *SINCE_02,
    f"! command -v snippet_torch_parallel || {LOCAL} snippet_torch_parallel 2,2,1,0",
    f"rm -rf sweeps; {LOCAL} troupe sweep run examples/sweep_digits/pbt.yaml",
    "troupe plan train examples/plan/30b.yaml --cluster examples/plan/64-gpus.yaml",
    *(f"docs/guides/run docs/guides/{name}.md $PWD/build/release/bin" for name in ("sweeps", "workflows")),
]
RELEASES = {
    "0.1": COMMON,
    "0.2": [*SINCE_02, f"! command -v language_model || {LOCAL} python3 examples/language_model/run.py 60"],
    "0.3": SINCE_03,
    "0.4": [
        *SINCE_03,
        *(f"{LOCAL} snippet_{name}" for name in ("coordination", "jobs", "own_class")),
        f"{TWO_NODES} sort_records 16 4",
        "docs/guides/run docs/guides/slurm-scripts.md $PWD/build/release/bin",
    ],
}
# The files outside of examples and docs that the guides use.
GUIDE_FILES = dict.fromkeys(("0.3", "0.4"), ("tests/sweep/hold_trials.py",))
# Stands in for the release's top-level CMakeLists.txt, whose own build of the library is replaced by the installation.
PROJECT = f"""cmake_minimum_required(VERSION 3.25)
project(release CXX)
find_package(Troupe REQUIRED)
include({TOP}/tools/cmake/troupe_targets.cmake)
function(troupe_precompile)
endfunction()
function(troupe_test_program name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${{ARGN}})
  add_executable(${{name}} ${{ARG_SOURCES}})
  target_link_libraries(${{name}} PRIVATE ${{ARG_DEPENDS}})
endfunction()
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${{CMAKE_BINARY_DIR}}/bin)
find_path(NLOHMANN_INCLUDE nlohmann/json.hpp REQUIRED)
add_library(troupe_actors ALIAS troupe::troupe)
foreach(name data finetune jobs serve sweep train torch workflow)
  if(TARGET troupe::${{name}} AND NOT TARGET troupe_${{name}})
    add_library(troupe_${{name}} ALIAS troupe::${{name}})
  endif()
endforeach()
if(TARGET troupe::troupe_torch)
  set(TROUPE_HAS_TORCH ON)
endif()
add_subdirectory(examples)
add_subdirectory(docs)
"""


def build(release, directory, prefix):
    """Returns the directory of the release's programs. A second run only rebuilds what has changed."""
    directory.mkdir(parents=True, exist_ok=True)
    archive = run("git", "-C", TOP, "archive", COMMITS[release], "examples", "docs", *GUIDE_FILES.get(release, ()), stdout=subprocess.PIPE).stdout
    run("tar", "-x", "-C", directory, input=archive)
    (directory / "CMakeLists.txt").write_text(PROJECT)
    binaries = directory / "build" / "release"
    options = ["-GNinja", f"-DCMAKE_PREFIX_PATH={prefix}", "-DCMAKE_CXX_FLAGS=-O1"]
    run("cmake", "-S", directory, "-B", binaries, *options, stdout=subprocess.DEVNULL)
    run("cmake", "--build", binaries, "-j", os.cpu_count())
    return binaries / "bin"


def passes(command, directory, path):
    with tempfile.TemporaryDirectory() as home:
        variables = {**os.environ, "PATH": path, "TROUPE_HOME": home, "TMPDIR": home}
        done = subprocess.run(
            ["timeout", "600", "bash", "-c", command], cwd=directory, env=variables, capture_output=True, text=True, check=False
        )
    print("ok    " if done.returncode == 0 else "FAILED", directory.name, command, flush=True)
    if done.returncode != 0:
        print(done.stdout, done.stderr, sep="\n")
    return done.returncode == 0


def test_examples(current, releases):
    prefix = current / "compatibility" / "prefix"
    run("cmake", "--install", current, "--prefix", prefix, stdout=subprocess.DEVNULL)
    results = []
    for release in releases:
        directory = current / "compatibility" / COMMITS[release]
        path = f"{build(release, directory, prefix)}:{prefix}/bin:/usr/bin:{os.environ['PATH']}"
        results += [passes(command, directory, path) for command in RELEASES[release]]
    print(f"{sum(results)} passed, {len(results) - sum(results)} failed")
    return all(results)


def script_passes(current, script, *arguments, **variables):
    environment = {**os.environ, "PATH": f"{current}/bin:{os.environ['PATH']}", **variables}
    return subprocess.run([sys.executable, TOP / "tests/run", HERE / script, *arguments], env=environment, check=False).returncode == 0


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="directory of the current build")
    parser.add_argument("releases", nargs="*", default=list(RELEASES), help="releases to test (default: all)")
    parser.add_argument("--only", choices=PARTS, action="append", help="part to run; may be repeated (default: all)")
    parser.add_argument("--write-samples", action="store_true", help="replace the releases' files in samples/ instead of testing")
    parser.add_argument("--record", action="store_true", help="replace the releases' lists in interface/recorded/ instead of testing")
    arguments = parser.parse_intermixed_args()
    for release in arguments.releases:
        if release not in RELEASES:
            parser.error(f"release must be one of {', '.join(RELEASES)}, got {release}")
        if subprocess.run(["git", "-C", TOP, "cat-file", "-e", COMMITS[release]], capture_output=True, check=False).returncode != 0:
            sys.exit(f"this clone lacks commit {COMMITS[release]} of release {release}; run `git fetch --unshallow`")
    return arguments


def main():
    arguments = parse_arguments()
    current = arguments.build.resolve()
    releases = arguments.releases
    parts = arguments.only or PARTS
    if arguments.record:
        builds = ((release, old_builds.build(release, current, ["troupe"]).parent) for release in sorted(releases))
        return all(script_passes(current, "record_interface.py", release, build, current) for release, build in builds)
    if arguments.write_samples or set(parts) != {"examples"}:
        for release in RELEASES:  # Some tests of one release also need another.
            old_builds.build(release, current)
    if arguments.write_samples:
        return script_passes(current, "write_state.py", "--anonymous", HERE / "samples", *releases)
    selection = ["-v", *(f"-kRelease{release.replace('.', '')}" for release in releases)]
    results = {}
    if "state" in parts:
        with tempfile.TemporaryDirectory() as fresh:
            written = script_passes(current, "write_state.py", fresh, *releases)
            results["state"] = written and script_passes(current, "stored_test.py", *selection, TROUPE_SAMPLES=fresh)
    if "mixed" in parts:
        results["mixed"] = script_passes(current, "mixed_test.py", *selection)
    if "examples" in parts:
        results["examples"] = test_examples(current, releases)
    print("; ".join(f"{part}: {'ok' if passed else 'FAILED'}" for part, passed in results.items()))
    return all(results.values())


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
