"""The argument runtime_env, with Ray's meaning. The nodes provide the environment; see docs/design/shipping.md."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import re
import shutil
import site
import sys
import sysconfig
import tempfile
import types
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from . import _native

# Each node replaces these paths with its own, wherever they occur in the command and the variables of a worker.
_UPLOAD = "/nonexistent/troupe/working_dir"
_PACKAGES = "/nonexistent/troupe/pip"
_REQUIREMENTS_VARIABLE = "TROUPE_REQUIREMENTS_V1"
_MAX_REQUIREMENTS_BYTES = 32 << 10
# A worker has the driver's sys.path, so this variable tells it of a PYTHONPATH in env_vars.
PATH_VARIABLE = "TROUPE_PYTHONPATH"
NAMESPACE_VARIABLE = "TROUPE_NAMESPACE"
# These tell a worker its runtime_env, as JSON: the names in env_vars, and the other keys.
_NAMES_VARIABLE, _KEYS_VARIABLE = "TROUPE_ENV_VARS_V1", "TROUPE_RUNTIME_ENV_V1"
_MODULES = ".troupe_modules"  # The directory of py_modules in the upload. See native/uploaded_directory.cpp.
_PROGRAM_KEYS = "excludes", "pip", "py_modules", "working_dir"

_session_variables: dict[
    str, str
] = {}  # What the workers of this driver have in addition to its own variables.


def session_variable(name: str) -> str:
    return _session_variables.get(name, os.environ.get(name, ""))


def _variable_names() -> list[str]:
    return list(json.loads(session_variable(_NAMES_VARIABLE) or "[]"))


def current_runtime_env() -> dict[str, Any]:
    variables = {name: session_variable(name) for name in _variable_names()}
    return dict(json.loads(session_variable(_KEYS_VARIABLE) or "{}")) | (
        {"env_vars": variables} if variables else {}
    )


def _as_json(value: object) -> str:
    return json.dumps(value, default=lambda one: getattr(one, "__name__", None) or os.fspath(one))


def _check_keys(runtime_env: object) -> dict[str, Any]:
    if not isinstance(runtime_env, Mapping):
        raise TypeError(f"runtime_env must be a dict, got {type(runtime_env).__name__}")
    # Ray's `config` has only its timeouts and logs of the installation.
    given = {
        key: value for key, value in runtime_env.items() if value not in (None, [], {}) and key != "config"
    }
    for key in given.keys() - {"env_vars", *_PROGRAM_KEYS}:
        raise ValueError(
            f"runtime_env does not support the key {key!r}; the keys are env_vars, {', '.join(_PROGRAM_KEYS)}"
        )
    return given


def _check_variables(env_vars: object) -> dict[str, str]:
    """The errors have no values, which may be secrets."""
    if not isinstance(env_vars, Mapping):
        raise TypeError(f"env_vars must be a dict of strings, got {type(env_vars).__name__}")
    for name, value in env_vars.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError(f"env_vars must be a dict of strings, got {type(value).__name__} for {name!r}")
        _native.check_variable(os.fsencode(name), os.fsencode(value))
    return dict(env_vars)


def _expand(variables: Mapping[str, str], inherited: Mapping[str, str]) -> dict[str, str]:
    def value_of(reference: re.Match[str]) -> str:
        return inherited.get(reference[1], os.environ.get(reference[1], ""))

    expanded = {name: re.sub(r"\$\{(\w+)\}", value_of, value) for name, value in variables.items()}
    if "PYTHONPATH" in expanded:
        expanded[PATH_VARIABLE] = expanded["PYTHONPATH"]
    if variables:
        expanded[_NAMES_VARIABLE] = json.dumps(
            sorted(
                {
                    *variables,
                    *json.loads(inherited.get(_NAMES_VARIABLE, os.environ.get(_NAMES_VARIABLE, "[]"))),
                }
            )
        )
    return expanded


def checked_option(runtime_env: object) -> dict[str, dict[str, str]]:
    """Returns a copy of the runtime_env of an actor or a function. Raises TypeError and ValueError."""
    given = _check_keys(runtime_env)
    for key in given.keys() & _PROGRAM_KEYS:
        if _as_json(given[key]) != _as_json(current_runtime_env().get(key)):
            raise ValueError(
                f"runtime_env does not support the key {key!r} here, unless it has the value that troupe.init() was given; "
                "an actor or a function can add only env_vars"
            )
    return {"env_vars": _check_variables(given.get("env_vars", {}))}


def variables_of_option(runtime_env: Mapping[str, dict[str, str]]) -> dict[bytes, bytes]:
    variables = _expand(runtime_env.get("env_vars", {}), _session_variables)
    return {os.fsencode(name): os.fsencode(value) for name, value in variables.items()}


def _read_pip(pip: object) -> tuple[str, list[str]]:
    """Returns the requirements file or "", and the requirements."""
    if isinstance(pip, Mapping):
        for key, value in pip.items():
            if key != "packages" and (key, value) != ("pip_check", False):
                raise ValueError(
                    f"pip in runtime_env does not support the key {key!r}; the only key is packages"
                )
        pip = pip.get("packages")
    file = ""
    if isinstance(pip, str | os.PathLike):
        file = os.path.abspath(pip)
        if not os.path.isfile(file):
            raise ValueError(
                f"pip must be a list of requirements or an existing file, got {os.fspath(pip)!r}"
            )
        try:
            pip = Path(file).read_text(encoding="utf-8-sig").splitlines()
        except UnicodeDecodeError as error:
            number = error.object[: error.start].count(b"\n") + 1
            raise ValueError(f"{file}:{number}: expected UTF-8 text; save the file as UTF-8") from None
    if not isinstance(pip, list | tuple) or not all(isinstance(line, str) for line in pip):
        raise TypeError(
            f"pip must be a list of strings or the path of a requirements file, got {type(pip).__name__}"
        )
    lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in pip)
    return file, [line for line in lines if line]


def _path_of_module(module: object) -> Path:
    if isinstance(module, types.ModuleType):
        paths = list(getattr(module, "__path__", None) or filter(None, [getattr(module, "__file__", None)]))
        if len(paths) != 1 or "." in module.__name__:
            raise ValueError(
                f"a module in py_modules must be a top-level module in one file or directory, got {module.__name__}"
            )
        module = paths[0]
    if not isinstance(module, str | os.PathLike):
        raise TypeError(
            f"py_modules must be a list of modules and paths, got an element of type {type(module).__name__}"
        )
    path = Path(os.path.abspath(module))
    if not (path.is_dir() or (path.is_file() and path.suffix in (".py", ".whl"))):
        raise ValueError(
            f"a path in py_modules must be a local directory, .py file or wheel, got {os.fspath(module)!r}"
        )
    return path


def _check_list(key: str, value: object) -> list[Any]:
    if not isinstance(value, list | tuple):
        raise TypeError(f"{key} must be a list, got {type(value).__name__}")
    return list(value)


@dataclasses.dataclass
class Workers:
    """How the workers of a driver start."""

    executable: str
    paths: list[str]
    variables: dict[str, str] = dataclasses.field(default_factory=dict)
    working_dir: str = ""
    modules: list[Path] = dataclasses.field(default_factory=list)
    excludes: list[str] = dataclasses.field(default_factory=list)

    @staticmethod
    def of(runtime_env: object) -> Workers:
        """Raises TypeError and ValueError."""
        given = _check_keys({} if runtime_env is None else runtime_env)
        env_vars = _check_variables(given.get("env_vars", {}))
        workers = Workers(sys.executable, [os.path.abspath(path) for path in sys.path])
        workers.variables = _expand(env_vars, {})
        workers.excludes = [
            os.fspath(pattern) for pattern in _check_list("excludes", given.get("excludes", []))
        ]
        workers.modules = [
            _path_of_module(module) for module in _check_list("py_modules", given.get("py_modules", []))
        ]
        # There is one upload, so the modules join that of a batch job.
        if (
            directory := given.get(
                "working_dir", os.environ.get("TROUPE_UPLOAD_PATH_V1") if workers.modules else None
            )
        ) is not None:
            workers._add_directory(directory)
        if workers.modules:
            workers._add_modules()
        if "pip" in given:
            workers._add_packages(*_read_pip(given["pip"]))
        if keys := {key: given[key] for key in _PROGRAM_KEYS if key in given}:
            workers.variables[_KEYS_VARIABLE] = _as_json(keys)
        return workers

    @property
    def has_packages(self) -> bool:
        return self.executable != sys.executable

    def begin_session(self) -> list[bytes]:
        """Returns the variables as NAME=value."""
        _session_variables.clear()
        _session_variables.update(self.variables)
        return [os.fsencode(f"{name}={value}") for name, value in self.variables.items()]

    @contextlib.contextmanager
    def directory_to_upload(self, receive: Callable[[_native.Mailbox], object]) -> Iterator[str]:
        """Yields "" if there is none."""
        if not self.modules and not (self.working_dir and self.excludes):
            yield self.working_dir
            return

        def copy(source: str | Path, target: Path) -> None:
            receive(_native.copy_directory(os.fsencode(source), os.fsencode(target), self.excludes))

        with tempfile.TemporaryDirectory(prefix="troupe-upload-") as temporary:
            upload = Path(temporary, "upload")
            if self.working_dir:
                copy(self.working_dir, upload)
            (upload / _MODULES).mkdir(parents=True, exist_ok=True)
            for path in self.modules:
                if path.is_dir():
                    shutil.rmtree(upload / _MODULES / path.name, ignore_errors=True)
                    copy(path.resolve(), upload / _MODULES / path.name)
                elif path.suffix == ".whl":
                    shutil.unpack_archive(path, upload / _MODULES, "zip")
                else:
                    shutil.copy(path, upload / _MODULES)
            yield str(upload)

    def _add_modules(self) -> None:
        names = [path.name for path in self.modules]
        if len(set(names)) != len(names):
            raise ValueError(f"the modules in py_modules must have different names, got {', '.join(names)}")
        directory = f"{_UPLOAD}/{_MODULES}"
        self.paths.insert(0, directory)
        inherited = self.variables.get("PYTHONPATH", os.environ.get("PYTHONPATH"))
        self.variables |= {
            "TROUPE_UPLOAD_PATH_V1": _UPLOAD,
            "PYTHONPATH": os.pathsep.join(filter(None, (directory, inherited))),
        }

    def _in_upload(self, path: str) -> str | None:
        real = Path(path).resolve()
        return (
            str(_UPLOAD / real.relative_to(self.working_dir))
            if self.working_dir and real.is_relative_to(self.working_dir)
            else None
        )

    def _add_directory(self, directory: object) -> None:
        if not isinstance(directory, str | os.PathLike):
            raise TypeError(f"working_dir must be a path, got {type(directory).__name__}")
        if not os.path.isdir(directory):
            raise ValueError(
                f"working_dir must be a local directory, not an archive or a URI, got {os.fspath(directory)!r}"
            )
        self.working_dir = os.path.realpath(directory)
        # The original paths stay, for the files that the upload leaves out, such as a virtual environment.
        paths = [one for path in self.paths for one in (self._in_upload(path), path) if one]
        self.paths = list(dict.fromkeys([_UPLOAD, *paths]))
        if requirements := os.environ.get(
            _REQUIREMENTS_VARIABLE
        ):  # They may name files in the upload that this one replaces.
            described = json.loads(requirements)
            described["directory"] = self._in_upload(described["directory"]) or described["directory"]
            self.variables[_REQUIREMENTS_VARIABLE] = json.dumps(described, ensure_ascii=False)
        inherited = self.variables.get("PYTHONPATH", os.environ.get("PYTHONPATH"))
        self.variables |= {
            "TROUPE_UPLOAD_PATH_V1": _UPLOAD,
            "PWD": _UPLOAD,
            "PYTHONPATH": os.pathsep.join(filter(None, (_UPLOAD, inherited))),
        }

    def _add_packages(self, file: str, lines: list[str]) -> None:
        if not lines:
            return
        if _REQUIREMENTS_VARIABLE in os.environ:
            raise ValueError(
                "pip in runtime_env conflicts with the packages that this program has inherited, such as those of --pip; give only one"
            )
        if self.working_dir:  # pip runs in the copy.
            lines = [
                re.sub(r"(file:/*)?\$\{RAY_RUNTIME_ENV_CREATE_WORKING_DIR\}", ".", line) for line in lines
            ]
        if file and (uploaded := self._in_upload(file)):
            file = os.path.relpath(uploaded, _UPLOAD)
        described = json.dumps(
            {"file": file, "directory": _UPLOAD if self.working_dir else os.getcwd(), "lines": lines},
            ensure_ascii=False,
        )
        if len(described) > _MAX_REQUIREMENTS_BYTES:
            raise ValueError(
                f"pip must have at most {_MAX_REQUIREMENTS_BYTES} bytes, got {len(described)}; name a file in working_dir with -r"
            )
        self.executable = f"{_PACKAGES}/bin/python"
        installed = {*site.getsitepackages(), site.getusersitepackages()}
        first = next(
            (
                index
                for index, path in enumerate(self.paths)
                if path in installed or path.endswith("-packages")
            ),
            len(self.paths),
        )
        self.paths.insert(first, f"{_PACKAGES}/lib/python{sysconfig.get_python_version()}/site-packages")
        path = self.variables.get("PATH", os.environ.get("PATH", os.defpath))
        self.variables |= {
            _REQUIREMENTS_VARIABLE: described,
            "TROUPE_INTERPRETER_V1": sys.executable,
            "TROUPE_PIP_ENVIRONMENT": _PACKAGES,
            "VIRTUAL_ENV": _PACKAGES,
            "PATH": f"{_PACKAGES}/bin{os.pathsep}{path}",
        }
