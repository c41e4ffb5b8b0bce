"""Makes the wheels and the C++ archive from a portable build. tools/package runs it with the toolchain's Python.

One prefix grows in steps: the command, the gRPC module, and the C++ library. It remains in BUILD/stage/cpp."""

from __future__ import annotations

import argparse
import re
import shutil
import sys
import tarfile
import tempfile
import zipfile
from collections.abc import Iterable
from pathlib import Path

from bundle import MAX_LIBSTDCXX, OPENED_BY_NAME, PRIVATE, Bundle, check_symbol_versions, output_of
from notices import TOP, Notices
from old_linkers import unmark_pushes

PLATFORM = "manylinux_2_28_x86_64"
MAX_WHEEL_BYTES = 40_000_000


def tag_of_extension(name: str) -> str:
    version = re.search(r"\.cpython-(\d+)-", name)
    return f"cp{version[1]}-cp{version[1]}" if version else "cp312-abi3"


def without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    return entry


class Assembly:
    def __init__(self, build: Path, output: Path, scratch: Path) -> None:
        self.build, self.output, self.scratch = build, output, scratch
        self.prefix = build / "stage/cpp"
        self.bundle = Bundle(self.prefix, Path(sys.prefix))
        self.notices = Notices(self.bundle.toolchain)
        self.python_part = self._unpack_python_part()
        (metadata,) = self.python_part.glob("*.dist-info")
        self.version = metadata.stem.partition("-")[2]

    def install(self, *components: str) -> set[Path]:
        """Returns the new files of the prefix."""
        before = self.bundle.files()
        for component in components:
            output_of("cmake", "--install", self.build, "--prefix", self.prefix, "--component", component)
        self.bundle.relocate_new_files()
        return self.bundle.files() - before

    def make_main_wheels(self, extensions: Iterable[Path]) -> None:
        self.bundle.copy(self.bundle.toolchain / "bin/valkey-server", self.prefix / PRIVATE / "valkey-server")
        for soname in OPENED_BY_NAME:
            self.bundle.add_library(soname)
        self.install("command", "emulator")
        shutil.rmtree(self.prefix / "share")  # The notices include its license.
        for extension in extensions:
            shutil.copy(extension, self.prefix)
            self.bundle.relocate_new_files()
            for library in (self.prefix / PRIVATE).glob("*.so*"):
                check_symbol_versions(library, MAX_LIBSTDCXX)
            tree = shutil.copytree(self.python_part, self.scratch / extension.name)
            metadata = tree / f"troupe_cluster-{self.version}.dist-info"
            (metadata / "entry_points.txt").unlink()
            launcher = metadata.with_suffix(".data") / "scripts/troupe"
            launcher.parent.mkdir(parents=True)
            shutil.copy(self.build / "bin/troupe-launcher", launcher)
            output_of("patchelf", "--remove-rpath", launcher)
            self.bundle.remove_build_paths(launcher)
            self._pack(metadata, self.bundle.files(), tag_of_extension(extension.name), has_troupe=True)
            (self.prefix / extension.name).unlink()

    def make_grpc_wheel(self) -> None:
        files = self.install("backends")
        metadata = self.scratch / "grpc" / f"troupe_cluster_grpc-{self.version}.dist-info"
        metadata.mkdir(parents=True)
        (metadata / "METADATA").write_text(
            f"Metadata-Version: 2.1\nName: troupe-cluster-grpc\nVersion: {self.version}\n"
            f"Summary: The gRPC module of Troupe's model server\nRequires-Dist: troupe-cluster=={self.version}\n"
        )
        self._pack(metadata, files, "py3-none", has_troupe=False)

    def make_archive(self) -> None:
        self.install("library")
        targets = (self.prefix / "lib/cmake/Troupe/TroupeTargets.cmake").read_text()
        for name in sorted(set(re.findall(rf"{PRIVATE}/(lib[\w.+-]+)", targets))):
            self.bundle.add_for_linker(name)
        for library in self.prefix.rglob("*.a"):
            self.bundle.remove_build_paths(library)
            unmark_pushes(library)
        self.notices.write(
            self.prefix / "share/doc/troupe/licenses", self.bundle.sources.values(), has_troupe=True
        )
        name = f"troupe-{self.version}-linux-x86_64"
        with tarfile.open(self.output / f"{name}.tar.gz", "w:gz", compresslevel=6) as archive:
            archive.add(self.prefix, name, filter=without_owner)

    def _unpack_python_part(self) -> Path:
        """The Python files and the metadata, as pyproject.toml describes them."""
        output_of(
            sys.executable,
            "-m",
            "pip",
            "wheel",
            "--quiet",
            "--no-deps",
            "--no-build-isolation",
            "--config-settings=wheel.cmake=false",
            f"--config-settings=build-dir={self.scratch}/build",
            "--wheel-dir",
            self.scratch,
            TOP,
        )
        (wheel,) = self.scratch.glob("*.whl")
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(self.scratch / "python")
        return self.scratch / "python"

    def _pack(self, metadata: Path, files: set[Path], tag: str, has_troupe: bool) -> None:
        for file in files:
            target = metadata.parent / "troupe" / file.relative_to(self.prefix)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, target)
        self.notices.write(
            metadata / "licenses",
            (source for copy, source in self.bundle.sources.items() if copy in files),
            has_troupe,
        )
        (metadata / "WHEEL").write_text(
            f"Wheel-Version: 1.0\nGenerator: troupe\nRoot-Is-Purelib: false\nTag: {tag}-{PLATFORM}\n"
        )
        output_of(sys.executable, "-m", "wheel", "pack", "--dest-dir", self.output, metadata.parent)
        wheel = self.output / f"{metadata.stem}-{tag}-{PLATFORM}.whl"
        if wheel.stat().st_size > MAX_WHEEL_BYTES:
            raise SystemExit(f"{wheel} must have at most {MAX_WHEEL_BYTES} bytes, got {wheel.stat().st_size}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("output", type=Path)
    parser.add_argument("extensions", type=Path, nargs="+", help="the Python extension, once for each ABI")
    options = parser.parse_args()
    shutil.rmtree(options.build / "stage", ignore_errors=True)
    with tempfile.TemporaryDirectory() as scratch:
        assembly = Assembly(options.build.resolve(), options.output.resolve(), Path(scratch))
        assembly.make_main_wheels(options.extensions)
        assembly.make_grpc_wheel()
        assembly.make_archive()


if __name__ == "__main__":
    main()
