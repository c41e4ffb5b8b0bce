"""Deploys and inspects applications. Each function runs a `troupe serve` command."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import sys
import tempfile
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .. import _native, _ray_import, _runtime
from .._environment import _read_pip, current_runtime_env
from . import _calls, _command, _context, _packaging
from ._deployment import Application
from .config import HTTPOptions
from .exceptions import RayServeException
from .handle import DeploymentHandle, ModelHandle

_http_options = HTTPOptions()


def start(
    http_options: HTTPOptions | Mapping[str, Any] | None = None,
    *,
    detached: bool = True,
    logging_config: object = None,
) -> None:
    """Sets the options of the gateway, which starts with the first application. Applications outlive this program unless its cluster ends."""
    global _http_options
    _http_options = (
        http_options if isinstance(http_options, HTTPOptions) else HTTPOptions(**(http_options or {}))
    )
    _runtime.connect()


def _variables(runtime_env: Mapping[str, Any]) -> dict[str, str]:
    """A replica must find this package, also if it is not installed."""
    variables = dict(runtime_env.get("env_vars", {}))
    paths = [
        os.path.abspath(path)
        for path in variables.get("PYTHONPATH", os.environ.get("PYTHONPATH", "")).split(os.pathsep)
        if path
    ]
    package = Path(_runtime.__file__).parents[1]
    variables["PYTHONPATH"] = os.pathsep.join(
        paths if package.name.endswith("-packages") else [*paths, str(package)]
    )
    return variables | ({_ray_import.VARIABLE: "1"} if _ray_import.FINDER.answers_ray else {})


def run(
    target: Application,
    blocking: bool = False,
    name: str = "default",
    route_prefix: str | None = "/",
    logging_config: object = None,
) -> DeploymentHandle:
    """Deploys the application, or updates the one with this name without a failed request. Returns when it serves.

    With `route_prefix=None`, only handles reach it. If it fails to start, the previous version keeps serving."""
    if not isinstance(target, Application):
        raise TypeError(f"run() takes the result of bind() of a deployment, got {type(target).__name__}")
    _runtime.connect()
    runtime_env = current_runtime_env()
    if "py_modules" in runtime_env:
        raise ValueError(
            "an application cannot use py_modules of the runtime_env; put the modules in its working_dir"
        )
    settings = {
        "name": name,
        "application": _packaging.ENTRY,
        "route_prefix": "none" if route_prefix is None else route_prefix,
        "python": sys.executable,
        "env": _variables(runtime_env),
        "requirements": False,
    }
    if _http_options.request_timeout_s:
        settings["timeout"] = f"{_http_options.request_timeout_s}s"
    with tempfile.TemporaryDirectory(prefix="troupe-application-") as temporary:
        directory = Path(temporary, "files")
        if "working_dir" in runtime_env:
            _runtime.receive(
                _native.copy_directory(
                    os.fsencode(runtime_env["working_dir"]),
                    os.fsencode(directory),
                    runtime_env.get("excludes", []),
                )
            )
        directory.mkdir(exist_ok=True)
        if "pip" in runtime_env:
            settings["requirements"] = "_troupe_requirements.txt"
            (directory / "_troupe_requirements.txt").write_text("\n".join(_read_pip(runtime_env["pip"])[1]))
        _packaging.write(target, directory, has_working_dir="working_dir" in runtime_env)
        (directory / ".deployment.yaml").write_text(
            json.dumps(settings, ensure_ascii=False), encoding="utf-8"
        )
        _command.change("deploy", str(directory / ".deployment.yaml"), *_http_options.to_arguments())
    _calls.actor_channel().forget()
    with contextlib.suppress(KeyboardInterrupt):
        if blocking:
            threading.Event().wait()
    return DeploymentHandle(next(iter(target.flattened())), name)


def _applications() -> dict[str, dict[str, Any]]:
    return {one["name"]: one for one in _command.deployments() if one["format"] == "application"}


def delete(name: str) -> None:
    """Deletes the application with this name, if there is one. The replicas finish their requests, and then exit."""
    if name in _applications():
        _command.change("delete", name)


def shutdown() -> None:
    """Deletes all applications. The gateways stop too, unless they serve models."""
    deployments = _command.deployments() if _runtime.is_initialized() else []
    for one in deployments:
        if one["format"] == "application":
            _command.change("delete", one["name"])
    if deployments and all(one["format"] == "application" for one in deployments):
        _command.change("stop")


@dataclasses.dataclass
class DeploymentStatusOverview:
    """The status of a deployment, which is HEALTHY, UPDATING or UNHEALTHY, and the number of its RUNNING replicas."""

    status: str
    replica_states: dict[str, int]


@dataclasses.dataclass
class ApplicationStatusOverview:
    """The status of an application, which is RUNNING, DEPLOYING or UNHEALTHY, and that of each of its deployments."""

    status: str
    message: str
    deployments: dict[str, DeploymentStatusOverview]


@dataclasses.dataclass
class ServeStatus:
    """The result of status()."""

    applications: dict[str, ApplicationStatusOverview]


def status() -> ServeStatus:
    """Returns the status of each application and of its deployments."""
    states = {
        "live": ("RUNNING", "HEALTHY"),
        "changing": ("DEPLOYING", "UPDATING"),
        "unavailable": ("UNHEALTHY", "UNHEALTHY"),
    }
    applications = {}
    for name, one in _applications().items():
        whole, each = states[one["state"]]
        members = {
            member: DeploymentStatusOverview(each, {"RUNNING": counts["ready"]} if counts["ready"] else {})
            for member, counts in one["members"].items()
        }
        applications[name] = ApplicationStatusOverview(whole, one["note"], members)
    return ServeStatus(applications)


def get_app_handle(name: str) -> DeploymentHandle:
    """Returns a handle to the ingress of an application."""
    return get_deployment_handle("", name)


def get_deployment_handle(deployment_name: str, app_name: str | None = None) -> DeploymentHandle:
    """Returns a handle to one deployment of an application.

    In a replica, the default application is its own, and a name that does not exist fails the first call."""
    if _context.replica is None:
        members = _applications().get(app_name or "", {}).get("members")
        if members is None or (deployment_name and deployment_name not in members):
            raise RayServeException(
                f"the application {app_name!r} {'does not exist' if members is None else f'has no deployment {deployment_name!r}'}"
            )
    return DeploymentHandle(deployment_name, app_name)


def get_model_handle(name: str, model: str = "") -> ModelHandle:
    """Returns a handle to a deployment of `troupe serve` that takes tensors. `model` selects one of a Triton repository."""
    return ModelHandle(name, model)
