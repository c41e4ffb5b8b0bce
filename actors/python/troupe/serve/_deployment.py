"""Deployments, and the applications that bind() makes of them."""

from __future__ import annotations

import copy
import dataclasses
import inspect
from collections.abc import Callable, Mapping
from typing import Any, overload

from .._environment import checked_option
from .._runs import check_count
from .config import AutoscalingConfig
from .handle import DeploymentHandle

_MAX_QUEUE = 1_000_000
_OPTIONS: dict[str, Any] = {
    "name": None, "version": None, "num_replicas": None, "ray_actor_options": None, "user_config": None, "max_ongoing_requests": None,
    "max_queued_requests": None, "autoscaling_config": None, "health_check_period_s": 10, "health_check_timeout_s": 30,
    # A replica that is stopped finishes its requests, whatever these two are.
    "graceful_shutdown_wait_loop_s": None, "graceful_shutdown_timeout_s": None,
    "logging_config": None,  # Replicas log nothing for each request.
}  # fmt: skip


def _resources(actor_options: Mapping[str, Any]) -> dict[str, Any]:
    keys = {"num_cpus": "cpus", "num_gpus": "gpus", "memory": "memory"}
    if unknown := [
        name for name, value in actor_options.items() if name not in (*keys, "runtime_env") and value
    ]:
        raise ValueError(
            f"ray_actor_options may have num_cpus, num_gpus, memory and runtime_env, got {', '.join(unknown)}"
        )
    given = {name: actor_options[name] for name in keys if actor_options.get(name) is not None}
    for name, amount in given.items():
        if not isinstance(amount, int | float) or not 0 <= amount < float("inf"):
            raise ValueError(f"{name} must be a number >= 0, got {amount!r}")
    variables = checked_option(actor_options.get("runtime_env") or {}).get("env_vars", {})
    return {keys[name]: amount for name, amount in given.items()} | {"env": variables}


def _scaling(
    num_replicas: object, autoscaling: AutoscalingConfig | Mapping[str, Any] | None
) -> dict[str, Any]:
    if autoscaling is None and num_replicas != "auto":
        check_count("num_replicas", 1 if num_replicas is None else num_replicas, 1)
        return {"replicas": num_replicas or 1}
    if num_replicas not in (None, "auto"):
        raise ValueError(
            f'num_replicas must be "auto" or absent beside autoscaling_config, got {num_replicas!r}'
        )
    if not isinstance(autoscaling, AutoscalingConfig):
        autoscaling = AutoscalingConfig(
            **{**({"max_replicas": 100} if num_replicas == "auto" else {}), **(autoscaling or {})}
        )
    return autoscaling.to_member()


class Deployment:
    """A class or a function with the options of its replicas."""

    def __init__(self, func_or_class: Any, options: Mapping[str, Any]) -> None:
        if not inspect.isclass(func_or_class) and not inspect.isfunction(func_or_class):
            raise TypeError(f"a deployment must be a class or a function, got {type(func_or_class).__name__}")
        if unknown := options.keys() - _OPTIONS.keys():
            raise ValueError(
                f"Troupe does not support the option {', '.join(sorted(unknown))} of a deployment; it takes {', '.join(_OPTIONS)}"
            )
        self.func_or_class, self.settings = func_or_class, {**_OPTIONS, **options}
        self.name: str = self.settings["name"] or func_or_class.__name__
        if self.settings["user_config"] is not None and not hasattr(func_or_class, "reconfigure"):
            raise ValueError(f"user_config needs the method reconfigure(), which {self.name} lacks")
        self.to_member()

    def __getattr__(self, name: str) -> Any:
        if name not in _OPTIONS:
            raise AttributeError(
                f"a deployment has no attribute {name}; bind() it, and call its methods through a handle"
            )
        return self.settings[name]

    def __call__(self, *args: Any, **kwargs: Any) -> None:
        raise RuntimeError(f"a deployment cannot be called directly; use serve.run({self.name}.bind())")

    def options(self, **options: Any) -> Deployment:
        """Returns a copy with these options."""
        kept = self.settings | {"num_replicas": None} if options.get("autoscaling_config") else self.settings
        return Deployment(self.func_or_class, kept | options)

    def bind(self, *args: Any, **kwargs: Any) -> Application:
        """Each replica is constructed with these arguments. Applications among them, also in containers and data classes, become handles."""
        return Application(self, args, kwargs)

    def to_member(self) -> dict[str, Any]:
        """Returns the options in the gateway's terms."""
        queue = self.settings["max_queued_requests"]
        given = {
            "max_ongoing_requests": self.settings["max_ongoing_requests"],
            "max_queued_requests": _MAX_QUEUE if queue == -1 else queue,
        }
        limits = {}
        for (name, count), key in zip(given.items(), ("max_concurrency", "queue"), strict=True):
            if count is not None:
                check_count(name, count, 1)
                limits[key] = min(count, _MAX_QUEUE)
        return (
            limits
            | _scaling(self.settings["num_replicas"], self.settings["autoscaling_config"])
            | _resources(self.settings["ray_actor_options"] or {})
        )


@overload
def deployment(func_or_class: Callable[..., Any], /, **options: Any) -> Deployment: ...
@overload
def deployment(**options: Any) -> Callable[[Callable[..., Any]], Deployment]: ...
def deployment(func_or_class: Any = None, /, **options: Any) -> Any:
    """Turns a class or a function into a deployment. Without `ray_actor_options`, its replicas run on the gateway's node.

    The options include `name`, `num_replicas`, `autoscaling_config`, `ray_actor_options`, `user_config`, `max_ongoing_requests` and
    `max_queued_requests`. See docs/guides/python-services.md."""
    return (
        (lambda target: Deployment(target, options))
        if func_or_class is None
        else Deployment(func_or_class, options)
    )


def _with_items(value: Any, change: Callable[[Any], Any]) -> Any:
    """Returns a container with changed items. It is the same object if none has changed."""
    if isinstance(value, list | tuple):
        old = dict(enumerate(value))
    elif isinstance(value, dict):
        old = value
    else:
        old = (
            dict(getattr(value, "__dict__", {}))
            if dataclasses.is_dataclass(value) and not isinstance(value, type)
            else {}
        )
    changed = {key: new for key, item in old.items() if (new := change(item)) is not item}
    if not changed:
        return value
    if isinstance(value, tuple):
        return getattr(value, "_make", type(value))((old | changed).values())
    copied = copy.copy(value)
    for key, item in changed.items():
        (copied if isinstance(value, list | dict) else vars(copied))[key] = item
    return copied


@dataclasses.dataclass(eq=False)
class Application:
    """A deployment with the arguments of its constructor. bind() returns it, and run() deploys it."""

    deployment: Deployment
    args: tuple[Any, ...]
    kwargs: dict[str, Any]

    def flattened(self) -> dict[str, Application]:
        """Returns each deployment by its name, with handles among its arguments. This one comes first."""
        names: dict[Application, str] = {}
        members: dict[str, Application] = {}

        def resolve(value: Any) -> Any:
            if not isinstance(value, Application):
                return _with_items(value, resolve)
            if value not in names:
                flat = Application(value.deployment, resolve(value.args), resolve(value.kwargs))
                name = value.deployment.name
                names[value] = next(
                    one
                    for index in range(len(members) + 1)
                    if (one := f"{name}_{index}" if index else name) not in members
                )
                members[names[value]] = flat
            return DeploymentHandle(names[value])

        resolve(self)
        return {names[self]: members[names[self]]} | members

    def troupe_members(self) -> dict[str, dict[str, Any]]:
        return {name: member.deployment.to_member() for name, member in self.flattened().items()}

    def troupe_replica(self, name: str) -> object:
        from ._replica import Replica

        members = self.flattened()
        return Replica(name, members[name], next(iter(members)))
