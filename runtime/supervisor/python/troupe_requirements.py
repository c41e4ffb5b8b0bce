"""A cached virtual environment for a requirements file, for batch jobs and served models. Uses only the standard library.

As a program, it takes the file, the task's link in the cache directory, the name of the container image or "", and a command to run in
the environment. With only the cache directory, it prints the environment that REQUIREMENTS_VARIABLE describes.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import importlib.util
import json
import os
import pathlib
import platform
import re
import shlex
import shutil
import signal
import site
import subprocess
import sys
import sysconfig
import time
import venv
from collections.abc import Iterator
from typing import Any, NoReturn

# It is part of the cache key, so a change of the layout does not reuse old environments.
LAYOUT_VERSION = 1
CANNOT_RUN_STATUS = 127
# See runtime/environment/description.h. The first is a JSON object with the requirements `file` or "", the `directory` in which pip
# runs, and the file's `lines`, or null if they are too long for a variable.
REQUIREMENTS_VARIABLE = "TROUPE_REQUIREMENTS_V1"
INTERPRETER_VARIABLE = "TROUPE_INTERPRETER_V1"
IMAGE_VARIABLE = "TROUPE_IMAGE_V1"
MAX_DESCRIBED_BYTES = 32 << 10
KEPT_ENVIRONMENTS = 16
# A machine that shares the cache may be using an environment, and its processes cannot be seen from here.
KEPT_SECONDS = 7 * 24 * 3600


class InstallationFailed(Exception):
    """pip has failed, and has printed the reason."""


def read_requirements(file: pathlib.Path) -> list[str]:
    """Returns the lines without comments. Raises OSError, also if the file is not UTF-8."""
    try:
        text = file.read_text(encoding="utf-8-sig")
    except UnicodeDecodeError as error:
        number = error.object[: error.start].count(b"\n") + 1
        problem = f"expected UTF-8 text, got the byte 0x{error.object[error.start]:02X}"
        raise OSError(f"{file}:{number}: {problem}; save the file as UTF-8") from None
    lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in text.splitlines())
    return [line for line in lines if line]


def options_in_environment() -> list[str]:
    """Returns the variables of pip that name files, as lines of a requirements file."""
    options = {"--find-links": "PIP_FIND_LINKS", "--constraint": "PIP_CONSTRAINT"}
    return [
        f"{option} {value}"
        for option, variable in options.items()
        for value in os.environ.get(variable, "").split()
    ]


def add_requirements(digest: Any, file: pathlib.Path, seen: set[pathlib.Path]) -> None:
    """Hashes a requirements file and the files that it refers to, such as wheels and included files."""
    if file.resolve() in seen:
        return
    seen.add(file.resolve())
    for line in read_requirements(file) + options_in_environment():
        digest.update(line.encode() + b"\n")
        option, value = "", line
        if match := re.fullmatch(r"(--[a-z-]+|-[a-z])[ =]*(.*)", line):
            option, value = match.groups()
        included = file.parent / value.strip("'\"")
        if option in ("-r", "--requirement", "-c", "--constraint") and included.is_file():
            add_requirements(digest, included, seen)
            continue
        named = re.split(r"[\s;\[]", re.sub(r".*file:(//(localhost)?(?=/))?", "", value))[0]
        found = next(
            (
                base / named
                for base in (pathlib.Path(), file.parent)
                if named and os.path.exists(base / named)
            ),
            None,
        )
        if found is None:
            continue
        if option in ("-e", "--editable"):
            if os.path.isabs(named):
                continue  # The environment refers to the directory, so it sees every change.
            sys.exit(
                f"{file}: the environment outlives this directory, so `{line}` cannot be installed; remove {option}"
            )
        if found.is_dir() and not option and "/" not in value and not value.startswith("."):
            continue  # The name of a package on PyPI.
        for path in sorted(found.rglob("*")) if found.is_dir() else [found]:
            if path.is_file() and not any(part in (".troupe", "__pycache__") for part in path.parts):
                # A shared directory of wheels may be large. An uploaded one gets new times in every job.
                is_shared = os.path.isabs(named) and path != found
                content = (
                    f"{path.stat().st_size} {path.stat().st_mtime_ns}".encode()
                    if is_shared
                    else path.read_bytes()
                )
                digest.update(str(path).encode() + hashlib.sha256(content).digest())


def inherited_directories() -> list[str]:
    """The option system_site_packages would skip the packages of an interpreter that is itself a virtual environment."""
    return [site.getusersitepackages()] * bool(site.ENABLE_USER_SITE) + site.getsitepackages()


def installed_version(distribution: str) -> str | None:
    found = (
        path
        for inherited in inherited_directories()
        for path in pathlib.Path(inherited).glob(f"{distribution}-*.dist-info")
    )
    return next((path.stem.partition("-")[2] for path in found), None)


@contextlib.contextmanager
def guard_former_name(files: set[pathlib.Path], packages: pathlib.Path) -> Iterator[list[str]]:
    """Keeps pip from downloading `troupe`, an unrelated project, for a requirement that has the name of release 0.4. Yields options for pip.

    Another package may require that name too, so the installed Troupe always stands in for it during the installation."""
    lines = (line for file in files for line in read_requirements(file))
    line = next((line for line in lines if re.match(r"troupe\s*($|[=<>!~;\[(])", line, re.IGNORECASE)), None)
    advice = f"`{line}` names an unrelated project on PyPI; Troupe's distribution is troupe-cluster"
    version = installed_version("troupe_cluster") or installed_version("troupe")
    if version is None:
        if line is not None:
            sys.exit(f"{advice}, so change or remove that requirement")
        yield []
        return
    if line is not None:
        print(f"{advice}, so only the installed Troupe {version} can satisfy it", file=sys.stderr, flush=True)
    metadata = packages / f"troupe-{version}.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text(f"Metadata-Version: 2.1\nName: troupe\nVersion: {version}\n")
    (metadata / "constraint.txt").write_text(f"troupe=={version}\n")
    yield ["--constraint", str(metadata / "constraint.txt")]
    shutil.rmtree(metadata)  # `pip freeze` would list it.


def create(
    directory: pathlib.Path, requirements: pathlib.Path, extras: list[str], files: set[pathlib.Path]
) -> None:
    """`files` are `requirements` and the files that it includes."""
    shutil.rmtree(directory, ignore_errors=True)
    venv.create(directory, symlinks=True)
    python = str(directory / "bin" / "python")
    packages = directory / "lib" / f"python{sysconfig.get_python_version()}" / "site-packages"
    (packages / "troupe_inherited.pth").write_text(
        "".join(f"import site; site.addsitedir({path!r})\n" for path in inherited_directories())
    )
    # The standard input and output belong to the command that runs afterward.
    streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": sys.stderr}
    if (
        importlib.util.find_spec("pip") is None
        and subprocess.call([python, "-m", "ensurepip"], **streams) != 0
    ):
        sys.exit(
            f"cannot install {requirements}, because {sys.executable} has no pip; install pip for it, such as the package python3-pip"
        )
    command = [
        python,
        "-m",
        "pip",
        "install",
        "--disable-pip-version-check",
        "--no-input",
        "--no-user",
        "--quiet",
    ]
    with guard_former_name(files, packages) as guard:
        if subprocess.call([*command, *guard, *extras, "--requirement", str(requirements)], **streams) != 0:
            raise InstallationFailed


def is_in_use(directory: pathlib.Path) -> bool:
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if any(
                os.fsencode(directory) in (process / name).read_bytes() for name in ("cmdline", "environ")
            ):
                return True
    return False


def evict(cache: pathlib.Path) -> None:
    """Removes the environments that were used least recently. Another process may be doing the same."""
    with contextlib.suppress(OSError):
        by_use = sorted(
            (
                (mark.stat().st_mtime, mark)
                for mark in cache.glob("*/complete")
                if not mark.parent.is_symlink()
            ),
            reverse=True,
        )
        for used, mark in by_use[KEPT_ENVIRONMENTS:]:
            if time.time() - used > KEPT_SECONDS and not is_in_use(mark.parent):
                mark.unlink()
                shutil.rmtree(mark.parent)
                mark.parent.with_suffix(".lock").unlink()


def prepare(requirements: pathlib.Path, cache: pathlib.Path, variant: str, extras: list[str]) -> pathlib.Path:
    """Returns the environment's directory. Processes that start at the same time wait for one installation.

    `variant` separates environments that the interpreter and the file do not tell apart. Raises InstallationFailed and OSError."""
    digest = hashlib.sha256(
        f"{LAYOUT_VERSION} {sys.prefix} {sys.version} {platform.machine()} {variant} {extras}\n".encode()
    )
    # pip skips a requirement that an inherited package satisfies, so the environment depends on their versions.
    for inherited in inherited_directories():
        digest.update(repr(sorted(path.name for path in pathlib.Path(inherited).glob("*-info"))).encode())
    files: set[pathlib.Path] = set()
    add_requirements(digest, requirements, files)
    directory = cache / digest.hexdigest()[:16]
    complete = directory / "complete"
    if complete.exists():
        with contextlib.suppress(OSError):  # The cache may be read-only.
            os.utime(complete)
        return directory
    cache.mkdir(parents=True, exist_ok=True)
    evict(cache)
    with directory.with_suffix(".lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"waiting for another process to install {requirements}", file=sys.stderr, flush=True)
            fcntl.flock(lock, fcntl.LOCK_EX)
        if complete.exists():
            return directory
        print(f"installing {requirements} in {directory}", file=sys.stderr, flush=True)
        try:
            create(directory, requirements, extras, files)
            complete.touch()
        finally:
            if not complete.exists():
                shutil.rmtree(directory, ignore_errors=True)
    return directory


def activate(directory: pathlib.Path) -> None:
    os.environ["VIRTUAL_ENV"] = str(directory)
    os.environ["PATH"] = f"{directory / 'bin'}{os.pathsep}{os.environ.get('PATH', os.defpath)}"


def describe(requirements: str) -> None:
    """Lets the nodes that run this job's actors build the same environment."""
    lines: list[str] | None = None
    with contextlib.suppress(OSError):
        lines = read_requirements(pathlib.Path(requirements))
    if len(json.dumps(lines)) > MAX_DESCRIBED_BYTES:
        lines = None
    os.environ[REQUIREMENTS_VARIABLE] = json.dumps(
        {"file": requirements, "directory": os.getcwd(), "lines": lines}, ensure_ascii=False
    )
    os.environ[INTERPRETER_VARIABLE] = sys.executable


def with_absolute_include(line: str, directory: pathlib.Path) -> str:
    """pip looks for an included file beside the one that includes it, which would be in the cache."""
    include = re.fullmatch(r"(-[rc]\s*|--(?:requirement|constraint)[=\s]+)([^\s:$]+)", line)
    return f"{include[1]}{shlex.quote(str((directory / include[2]).absolute()))}" if include else line


def prepare_described(cache: pathlib.Path) -> pathlib.Path:
    """The file comes first, because it may name others beside it. The lines replace a file that is missing here or has changed."""
    described = json.loads(os.environ[REQUIREMENTS_VARIABLE])
    with contextlib.suppress(OSError):
        os.chdir(described["directory"])
    file, lines = pathlib.Path(described["file"]), described["lines"]
    if lines is not None and not (file.is_file() and read_requirements(file) == lines):
        text = "".join(f"{with_absolute_include(line, file.parent)}\n" for line in lines).encode()
        file = cache / f"requirements-{hashlib.sha256(text).hexdigest()[:16]}.txt"
        partial = file.with_suffix(f".{os.getpid()}")
        partial.write_bytes(text)
        partial.replace(file)
    return prepare(file, cache, os.environ.get(IMAGE_VARIABLE, ""), [])


def print_described(cache: str) -> None:
    try:
        print(f"\n{prepare_described(pathlib.Path(cache))}")
    except InstallationFailed:
        sys.exit(1)
    except OSError as error:
        sys.exit(f"cannot create an environment: {error}")


def run_job(requirements: str, task_link: str, image: str, *command: str) -> NoReturn:
    link = pathlib.Path(task_link)
    try:
        # All commands of a task have one environment, even if the file changes in the meantime.
        if not link.is_symlink():
            prepared = prepare(pathlib.Path(requirements), link.parent, image, [])
            with contextlib.suppress(FileExistsError):
                link.symlink_to(prepared)
        directory = pathlib.Path(os.readlink(link))
    except InstallationFailed:
        sys.exit(f"troupe: --pip: pip cannot install {requirements}")
    except OSError as error:
        sys.exit(f"troupe: --pip: cannot create an environment for {requirements}: {error}")
    activate(directory)
    describe(requirements)
    os.environ["TROUPE_PIP_ENVIRONMENT"] = str(directory)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, which the command would inherit.
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execvp(command[0], command)
    except OSError as error:
        print(f"troupe: cannot run {command[0]}: {error.strerror}", file=sys.stderr)
        sys.exit(CANNOT_RUN_STATUS)


if __name__ == "__main__":
    if len(sys.argv) == 2:
        print_described(sys.argv[1])
    else:
        run_job(*sys.argv[1:])
