"""Serves MODULE:ATTRIBUTE: an ASGI application, an application of troupe.serve, or a function that returns one."""

from __future__ import annotations

import asyncio
import functools
import importlib
import importlib.util
import inspect
import json
import os
import sys
from typing import Any

from . import asgi
from .link import Link
from .member import Member, describe_failure


class AsgiService:
    """The interface that a replica of troupe.serve has too."""

    def __init__(self, application: asgi.Application) -> None:
        self.application = application

    async def start(self, link: Link) -> None:
        self.server = asgi.Server(self.application)
        await self.server.start()
        await link.serve({"http": self.server.answer}, {"warning": self.server.warning()})

    async def stop(self) -> None:
        await self.server.stop()


class Description:
    """Tells the gateway which classes an application has. It then starts the processes of each."""

    def __init__(self, members: dict[str, Any]) -> None:
        self.members = members

    async def start(self, link: Link) -> None:
        await link.serve({}, {"members": json.dumps(self.members)})

    async def stop(self) -> None:
        return


def accepts(function: Any, count: int) -> bool:
    try:
        inspect.signature(function).bind(*[None] * count)
    except (TypeError, ValueError):
        return False
    return True


def import_application(path: str) -> Any:
    sys.path.insert(0, os.getcwd())
    if importlib.util.find_spec("troupe") and (
        os.environ.get("TROUPE_RAY") == "1" or not importlib.util.find_spec("ray")
    ):
        os.environ["TROUPE_RAY"] = "1"
        importlib.import_module("troupe._ray_import").answer_ray()
    module, _, attribute = path.partition(":")
    try:
        imported = importlib.import_module(module)
    except ModuleNotFoundError as error:
        sys.exit(
            f"{sys.executable} cannot import {module} ({error}); install what is missing, list it in a requirements.txt"
            " in the application's directory, or set `python` in a deployment file"
        )
    found = functools.reduce(getattr, attribute.split("."), imported)
    if inspect.isfunction(found) and not inspect.iscoroutinefunction(
        found
    ):  # Ray Serve passes arguments to a builder.
        return found() if accepts(found, 0) else found({}) if accepts(found, 1) else found
    return found


def service_of(path: str) -> Any:
    application = import_application(path)
    if hasattr(application, "troupe_members"):
        name = os.environ.get("TROUPE_MODEL_MEMBER")
        return application.troupe_replica(name) if name else Description(application.troupe_members())
    if type(application).__module__.startswith("ray."):
        sys.exit(
            f"{path} was built with Ray itself; set `env: {{TROUPE_RAY: 1}}` in a deployment file, so that Troupe answers `import ray`"
        )
    if not accepts(application, 3):
        sys.exit(
            f"{path} must be an ASGI application, or the result of bind() of a deployment, got {type(application).__name__}"
        )
    return AsgiService(application)


def serve(place: str) -> None:
    loop = (
        importlib.import_module("uvloop") if importlib.util.find_spec("uvloop") else asyncio
    ).new_event_loop()
    asyncio.set_event_loop(loop)
    service = service_of(os.environ["TROUPE_MODEL_FILE"])
    member = Member(loop, place)
    try:
        loop.run_until_complete(service.start(member.link))
    except (Exception, SystemExit) as error:  # noqa: BLE001  The gateway reports it.
        member.link.give_up(describe_failure(error))
        loop.run_until_complete(member.stopped)
        return
    loop.run_until_complete(member.stopped)
    loop.run_until_complete(service.stop())
