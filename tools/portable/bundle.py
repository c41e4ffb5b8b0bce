"""Makes the programs of an installation prefix independent of the environment in which they were built."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

PRIVATE = Path("lib/troupe")
# Programs that users link against PRIVATE must keep their own compiler's runtime, so it has a directory of its own.
RUNTIME = PRIVATE / "runtime"
RUNTIME_LIBRARIES = {"libstdc++.so.6", "libgcc_s.so.1"}
GLIBC_LIBRARIES = {
    "ld-linux-x86-64.so.2",
    "libc.so.6",
    "libdl.so.2",
    "libm.so.6",
    "libpthread.so.0",
    "libresolv.so.2",
    "librt.so.1",
    "libutil.so.1",
}
OPENED_BY_NAME = {"libarchive.so.13"}
MAX_GLIBC: dict[str, tuple[int, ...]] = {"GLIBC": (2, 28)}
# The libstdc++ of manylinux_2_28, which a Python process may have loaded before the extension.
MAX_LIBSTDCXX: dict[str, tuple[int, ...]] = {"CXXABI": (1, 3, 11), "GLIBCXX": (3, 4, 24)}


def output_of(*command: object) -> str:
    return subprocess.run(
        [str(word) for word in command], check=True, stdout=subprocess.PIPE, text=True
    ).stdout


def is_elf(path: Path) -> bool:
    if path.is_symlink() or not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(4) == b"\x7fELF"


def check_symbol_versions(path: Path, limits: dict[str, tuple[int, ...]]) -> None:
    needs = re.findall(r"Name: (\w+)_([0-9.]+) +Flags", output_of("readelf", "--version-info", path))
    for name, version in needs:
        if name in limits and tuple(map(int, version.split("."))) > limits[name]:
            allowed = ".".join(map(str, limits[name]))
            raise SystemExit(f"{path} needs {name}_{version}, but at most {allowed} is allowed")


def private_name(soname: str) -> str:
    """A process may also load the system's copy of a library, for example through libcurl or another Python package."""
    return soname if soname in RUNTIME_LIBRARIES | OPENED_BY_NAME else soname.replace(".so", "-troupe.so", 1)


class Bundle:
    def __init__(self, prefix: Path, toolchain: Path) -> None:
        self.prefix = prefix
        self.toolchain = toolchain
        self.sources: dict[Path, Path] = {}  # The file in the toolchain for each copy.
        self._relocated: set[Path] = set()

    def files(self) -> set[Path]:
        return {path for path in self.prefix.rglob("*") if not path.is_dir()}

    def copy(self, source: Path, target: Path) -> None:
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
        self.sources[target] = source.resolve()

    def add_library(self, soname: str) -> Path:
        is_runtime = soname in RUNTIME_LIBRARIES
        target = self.prefix / (RUNTIME if is_runtime else PRIVATE) / private_name(soname)
        if not target.exists():
            self.copy(self.toolchain / "lib" / soname, target)
            self._relocate(target, [target.parent], soname=target.name)
        return target

    def add_for_linker(self, name: str) -> None:
        """Adds a static library, or the name by which the linker finds a shared one."""
        source, target = self.toolchain / "lib" / name, self.prefix / PRIVATE / name
        if name.endswith(".a"):
            self.copy(source, target)
            return
        library = self.add_library(output_of("patchelf", "--print-soname", source).strip())
        target.symlink_to(library.name)

    def relocate_new_files(self) -> None:
        """Handles the programs and modules that have been installed since the last call, and adds their libraries."""
        for path in sorted(self.files() - self._relocated):
            if is_elf(path):
                self._relocate(
                    path,
                    [path.parent] * (".so" in path.name) + [self.prefix / PRIVATE, self.prefix / RUNTIME],
                )

    def remove_build_paths(self, path: Path) -> None:
        """OpenSSL would read its configuration from the toolchain's path, which on another machine may belong to anyone."""
        old = os.fsencode(self.toolchain)
        path.write_bytes(path.read_bytes().replace(old, b"/nonexistent".ljust(len(old), b"/")))

    def _relocate(self, path: Path, search: list[Path], soname: str = "") -> None:
        self._relocated.add(path)
        path.chmod(0o755)
        output_of("strip", "--strip-unneeded", path)
        self.remove_build_paths(path)
        check_symbol_versions(path, MAX_GLIBC)
        for needed in set(output_of("patchelf", "--print-needed", path).split()) - GLIBC_LIBRARIES:
            is_own = (path.parent / needed).exists() and path.parent / needed not in self.sources
            if not is_own and (name := self.add_library(needed).name) != needed:
                output_of("patchelf", "--replace-needed", needed, name, path)
        if soname:
            output_of("patchelf", "--set-soname", soname, path)
        # Unlike RUNPATH, RPATH comes before LD_LIBRARY_PATH, in which an older libstdc++ is common.
        rpath = ":".join(
            dict.fromkeys(f"$ORIGIN/{os.path.relpath(directory, path.parent)}" for directory in search)
        )
        output_of("patchelf", "--force-rpath", "--set-rpath", rpath, path)
