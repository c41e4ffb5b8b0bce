"""Checks that headers compile alone and that the files of a batch do not use each other's names, and runs clang-tidy.

Clean results are cached outside the clone, under a digest of the files that they depend on."""

import concurrent.futures
import fnmatch
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TypeVar

from checks import CACHE, TOP, report_not_run
from checks.build_graph import Dependencies, Unit, read_units

# Each version of clang-tidy adds checks and extends existing ones, so only one version can decide whether code is clean.
CLANG_TIDY = "clang-tidy-22"
CLANG = "clang++-22"
PRECOMPILED = ".dir/cmake_pch.hxx"
PLUGIN = "tools/lib/lint_plugin.cpp"
# The default depth of the static analyzer triples the time.
ANALYZER_LIMITS = ["-Xclang", "-analyzer-config", "-Xclang", "mode=shallow,max-nodes=20000"]
PUBLIC_HEADERS = "actors/troupe/"
BATCH = re.compile(r"^ *troupe_batch\((\S+) ([^)]*)\)", re.MULTILINE)
Item = TypeVar("Item")


def clang_tidy_version() -> str:
    """Returns an empty string unless the required version is installed."""
    if shutil.which(CLANG_TIDY) is None:
        return ""
    output = subprocess.run([CLANG_TIDY, "--version"], capture_output=True, text=True, check=True).stdout
    return next(line for line in output.splitlines() if "version" in line)


def enabled_checks(configuration: str) -> set[str]:
    command = [CLANG_TIDY, f"--config={configuration}", "--list-checks"]
    return set(subprocess.check_output(command, text=True).split())


def plugin_flags() -> tuple[str, ...]:
    llvm = Path(shutil.which(CLANG_TIDY) or "").resolve().parent.parent
    return ("-std=c++17", "-fPIC", "-fno-rtti", "-isystem", str(llvm / "include"))


def build_plugin() -> Path:
    plugin = CACHE / f"plugin-{digest([clang_tidy_version()], [PLUGIN])}.so"
    if not plugin.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        command = ["c++", *plugin_flags(), "-shared", "-o", f"{plugin}.partial", str(TOP / PLUGIN)]
        script = f'[ -e "{plugin}" ] || {{ "$@" && mv "{plugin}.partial" "{plugin}"; }}'
        if (
            subprocess.run(
                ["flock", "--wait", "600", f"{plugin}.lock", "sh", "-c", script, "sh", *command], check=False
            ).returncode
            != 0
        ):
            sys.exit(f"lint: cannot build {PLUGIN}; install libclang-22-dev and llvm-22-dev")
    return plugin


def digest(settings: Sequence[str], names: Iterable[str]) -> str:
    contents = [(name, hashlib.sha256((TOP / name).read_bytes()).hexdigest()) for name in sorted(names)]
    return hashlib.sha256(json.dumps([settings, contents]).encode()).hexdigest()


@functools.cache
def gcc_directory(compiler: str) -> Path:
    """clang would otherwise take the standard library of Debian's GCC, which lacks parts of C++23."""
    return Path(subprocess.check_output([compiler, "-print-libgcc-file-name"], text=True).strip()).parent


def clang_flags(unit: Unit) -> list[str]:
    """Omits what only g++ understands, and the options for code generation, which would prevent a shared precompiled header."""
    kept = [f"--gcc-install-dir={gcc_directory(unit.compiler)}"]
    for flag in unit.flags:
        if flag.endswith(PRECOMPILED):
            kept.pop()  # -include
        elif flag not in ("-fpch-preprocess", "-Winvalid-pch") and not flag.startswith(
            ("--param", "-fno-", "-munroll-", "-O", "-fPI")
        ):
            kept.append(flag)
    return kept


def foreign_names(batch: Path, flags: Sequence[str], directory: Path) -> str:
    """Returns the uses of a name that another file of the batch declares, or the reason why the batch was not checked.

    The build decides whether the code is valid. clang rejects a few expressions that g++ accepts, and continues after them."""
    # clang-tidy requires a check. This one reports nothing, because the sources are not the main file.
    command = [
        CLANG_TIDY,
        "--quiet",
        "--checks=-*,modernize-use-nullptr",
        f"--load={build_plugin()}",
        str(batch),
    ]
    with tempfile.TemporaryDirectory() as scratch:
        report = Path(scratch, "report")
        environment = {**os.environ, "TROUPE_FOREIGN_NAMES": str(report)}
        done = subprocess.run(
            [*command, "--", *flags, "-ferror-limit=0"],
            cwd=directory,
            env=environment,
            capture_output=True,
            text=True,
            check=False,
        )
        if report.exists() and done.returncode >= 0:
            return report.read_text()
    return f"{done.stdout}{done.stderr}{batch}: error: clang-tidy did not parse the whole batch (exit status {done.returncode})\n"


def relocatable_text(source: Path) -> str:
    """Returns the text of a file, with full paths in the includes that are relative to its directory."""

    def resolve(include: re.Match[str]) -> str:
        beside = source.parent / include[1]
        return f'#include "{beside}"' if beside.is_file() else include[0]

    return re.sub(r'^#include "(.+?)"', resolve, source.read_text(), flags=re.MULTILINE)


def regrouped_targets(old: str, new: str) -> set[str]:
    """Returns patterns of the targets whose batches differ between two texts of a build file."""

    def batches_of(target: str, text: str) -> list[list[str]]:
        return [words.split() for name, words in BATCH.findall(text) if name == target]

    targets = {
        target for target, _ in BATCH.findall(old + new) if batches_of(target, old) != batches_of(target, new)
    }
    return {re.sub(r"\$\{\w+\}", "*", target) for target in targets}


def uses_libtorch(unit: Unit) -> bool:
    """These units are not checked, because libtorch's headers take too long to parse."""
    return any("torch/csrc/api/include" in flag for flag in unit.flags)


class CppLint:
    """With `thorough`, a clean result of clang-tidy is reused only if the included headers are unchanged too."""

    def __init__(self, build: Path, files: set[str], jobs: int, thorough: bool) -> None:
        self.build, self.files, self.jobs, self.thorough = build, files, jobs, thorough
        self.scratch = build / "lint"
        self.scratch.mkdir(exist_ok=True)
        CACHE.mkdir(parents=True, exist_ok=True)
        self.units = read_units(TOP, build)
        self.header_unit = next(unit for unit in self.units if unit.target == "header_flags")
        self.dependencies = Dependencies(TOP, files)
        self.version = clang_tidy_version()
        self.precompiled: dict[str, Path] = {}
        self.precompiled_lock = threading.Lock()

    def parse_flags(self, unit: Unit) -> list[str]:
        """Returns the flags for clang. It precompiles the same headers as the build, which saves a third of the time."""
        header = next((flag for flag in unit.flags if flag.endswith(PRECOMPILED)), None)
        if header is None:
            return clang_flags(unit)
        target = Path(header.removesuffix(PRECOMPILED)).name
        with self.precompiled_lock:
            if target not in self.precompiled:
                owner = next(one for one in self.units if one.target == target and "-x" not in one.flags)
                output = self.scratch / f"{target}.pch"
                options = ["-w", "-fpch-instantiate-templates", "-x", "c++-header", header, "-o", str(output)]
                subprocess.run([CLANG, *clang_flags(owner), *options], cwd=self.build, check=True)
                self.precompiled[target] = output
        return [*clang_flags(unit), "-include-pch", str(self.precompiled[target])]

    def run(self, command: list[str]) -> str:
        """Returns the findings."""
        done = subprocess.run(command, cwd=self.build, capture_output=True, text=True, check=False)
        return (
            ""
            if done.returncode == 0
            else done.stdout + done.stderr or f"{command[0]} exited with {done.returncode}\n"
        )

    def run_all(self, title: str, check: Callable[[Item], str], items: list[Item]) -> bool:
        if items:
            print(f"lint: {title}: {len(items)}", flush=True)
        is_clean = True
        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            for findings in pool.map(check, items):
                print(findings, end="", file=sys.stderr, flush=True)
                is_clean = is_clean and not findings
        return is_clean

    def cached(self, key: str, check: Callable[[], str]) -> str:
        if (CACHE / key).exists():
            return ""
        findings = check()
        if not findings:
            (CACHE / key).touch()
        return findings

    def header_source(self, header: str) -> Path:
        """The second include checks the guard."""
        path = self.scratch / (header.replace("/", "_") + ".cpp")
        path.write_text(f'#include "{header}"\n' * 2)
        return path

    def has_target(self, target: str) -> bool:
        return any(unit.target == target for unit in self.units)

    def missing_prerequisites(self) -> list[str]:
        """Returns what this machine lacks for checking all files."""
        is_present = {
            CLANG_TIDY: bool(self.version),
            "the CUDA headers": self.has_target("emulated_cuda"),
            "nanobind": self.has_target("troupe_python"),
        }
        return [name for name, present in is_present.items() if not present]

    def can_compile_alone(self, header: str) -> bool:
        has_cuda = self.has_target("emulated_cuda")
        used = self.dependencies.with_dependencies([header])
        needs_cuda = any(
            "/cuda/" in name or name.startswith(("tests/gpu/", "tools/gpu_emulator/")) for name in used
        )
        if header.startswith("actors/python/") and not self.has_target("troupe_python"):
            return False
        return not any("/torch/" in name or "/language_model/" in name for name in used) and (
            has_cuda or not needs_cuda
        )

    def check_headers(self, changed: set[str]) -> bool:
        """Compiles the changed headers alone, and the public headers that include a changed one."""
        public = {
            name for name in self.dependencies.with_dependents(changed) if name.startswith(PUBLIC_HEADERS)
        }
        headers = sorted(name for name in self.files & (changed | public) if name.endswith(".h"))
        checked = list(filter(self.can_compile_alone, headers))
        if len(checked) < len(headers):
            report_not_run(
                f"the check of {len(headers) - len(checked)} headers that need libtorch, CUDA or nanobind"
            )
        unit = self.header_unit
        version = subprocess.run(
            [unit.compiler, "--version"], capture_output=True, text=True, check=True
        ).stdout

        def check(header: str) -> str:
            key = digest(["alone", version, header], self.dependencies.with_dependencies([header]))
            return self.cached(
                key,
                lambda: self.run(
                    [unit.compiler, *unit.flags, "-fsyntax-only", str(self.header_source(header))]
                ),
            )

        return self.run_all("headers that must compile alone", check, checked)

    def check_batches(self, changed: set[str], regrouped: set[str]) -> bool:
        """Checks the batches whose files have changed, and those of the targets that match a pattern in `regrouped`."""
        batches = [
            unit for unit in self.units if unit.is_batch and len(unit.sources) > 1 and not uses_libtorch(unit)
        ]
        targets = {
            target
            for pattern in regrouped
            for target in fnmatch.filter((unit.target for unit in batches), pattern)
        }
        batches = [unit for unit in batches if unit.target in targets or changed.intersection(unit.sources)]

        def check(unit: Unit) -> str:
            used = self.dependencies.with_dependencies(unit.sources) if self.thorough else unit.sources
            key = digest(["batch", self.version, *unit.sources], [PLUGIN, *used])
            return self.cached(key, lambda: foreign_names(unit.path, self.parse_flags(unit), self.build))

        return self.run_all("batches", check, batches)

    def tidy_marks(self, name: str) -> tuple[Path, Path]:
        """Returns the cache entries of a clean file: for its own text, and for that with its headers."""
        own, whole = (
            [".clang-tidy", PLUGIN, *names] for names in ([name], self.dependencies.with_dependencies([name]))
        )
        return CACHE / digest(["tidy", self.version, name], own), CACHE / digest(
            ["tidy with headers", self.version, name], whole
        )

    def is_tidy(self, name: str) -> bool:
        return self.tidy_marks(name)[self.thorough].exists()

    def tidy(self, unit: Unit, names: list[str], headers: set[str]) -> str:
        """Returns the findings in some files of a unit, and in those of `headers` that they include.

        The files are concatenated, because the static analyzer looks only at the main file."""
        sources = [self.header_source(name) if name.endswith(".h") else TOP / name for name in names]
        included = sorted(headers & self.dependencies.with_dependencies(names))
        marks = [mark for name in {*names, *included} for mark in self.tidy_marks(name)]
        lines = [
            (f"{one}:{n}:", line)
            for one in sources
            for n, line in enumerate(relocatable_text(one).split("\n"), 1)
        ]
        joined = self.scratch / f"{self.tidy_marks(names[0])[0].name}.cpp"
        joined.write_text("\n".join(line for _, line in lines))
        only = json.dumps([{"name": name} for name in [joined.name, *included]])
        command = [
            CLANG_TIDY,
            "--quiet",
            f"--config-file={TOP}/.clang-tidy",
            "--header-filter=.*",
            f"--line-filter={only}",
        ]
        command += [f"--load={build_plugin()}", str(joined)]
        if len(sources) > 1:  # A namespace alias that two of the files declare would count as unused.
            command.append("--checks=-misc-unused-alias-decls")
        findings = self.run([*command, "--", *self.parse_flags(unit), *ANALYZER_LIMITS])
        findings = re.sub(re.escape(str(joined)) + r":(\d+):", lambda at: lines[int(at[1]) - 1][0], findings)
        joined.unlink()
        if names[0].startswith("tests/"):  # The preset `debug` compiles all other files without batches.
            findings += "".join(
                self.run([unit.compiler, *unit.flags, "-fsyntax-only", str(one)]) for one in sources[1:]
            )
        for mark in [] if findings else marks:
            mark.touch()
        return findings

    def check_tidy(self, names: set[str]) -> bool:
        """Checks the sources of a unit together, because most of the time goes to the headers that they share."""
        plugin_unit = Unit("", TOP / PLUGIN, (PLUGIN,), "c++", plugin_flags())
        waiting = {name for name in names if name.endswith((".cpp", ".h")) and not self.is_tidy(name)}
        headers = {name for name in waiting if name.endswith(".h")}
        groups = []
        for unit in [*self.units, plugin_unit]:
            if not uses_libtorch(unit) and (own := [name for name in unit.sources if name in waiting]):
                groups.append((unit, own))
                waiting -= set(own)
        is_clean = self.run_all("units for clang-tidy", lambda group: self.tidy(*group, headers), groups)
        headers -= self.dependencies.with_dependencies(name for _, own in groups for name in own)
        alone = sorted(filter(self.can_compile_alone, headers))
        is_clean &= self.run_all(
            "headers for clang-tidy", lambda name: self.tidy(self.header_unit, [name], {name}), alone
        )
        if skipped := sorted({name for name in waiting if name.endswith(".cpp")} | (headers - set(alone))):
            print("lint: clang-tidy skipped", *skipped)
            report_not_run(f"clang-tidy on {len(skipped)} files that use libtorch or are not in this build")
        return is_clean

    def check(self, linted: set[str], changed: set[str], regrouped: set[str], old_config: str) -> bool:
        """Unchanged files are checked too if .clang-tidy enables a check that `old_config` did not."""
        is_clean = self.check_headers(changed)
        if not self.version:
            report_not_run(f"the C++ linter, which needs {CLANG_TIDY}")
            return is_clean
        is_clean &= self.check_batches(changed, regrouped)
        has_new_checks = enabled_checks((TOP / ".clang-tidy").read_text()) - enabled_checks(old_config)
        return self.check_tidy(linted if has_new_checks else linted & changed) and is_clean
