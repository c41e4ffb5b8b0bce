"""A class that answers HTTP requests with an ASGI application. The routes of FastAPI may be its methods."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any


def ingress(app: Any) -> Callable[..., Any]:
    """Makes a deployment's class respond to HTTP requests through an application.

    `app` is an ASGI application, a router of FastAPI, or a function that each replica calls to build one."""

    def decorate(cls: type | None = None) -> type:
        cls = type("ASGIIngressDeployment", (), {}) if cls is None else cls
        if not inspect.isclass(cls):
            raise ValueError(f"@serve.ingress needs a class, got {type(cls).__name__}")
        cls._troupe_ingress = (app,)  # In a tuple, a function does not become a method.
        return cls

    return decorate


def _bind_routes(router: Any, instance: object) -> None:
    """FastAPI has taken `self` for a query parameter, so each such route is built again. Those of other classes are removed."""
    own = {base.__qualname__ for base in type(instance).__mro__} | {
        base.__name__ for base in type(instance).__mro__
    }
    for route in list(getattr(router, "routes", ())):
        if hasattr(route, "original_router"):
            _bind_routes(route.original_router, instance)
        if (
            not hasattr(route, "dependant")
            or not inspect.isfunction(route.endpoint)
            or list(inspect.signature(route.endpoint).parameters)[:1] != ["self"]
        ):
            continue
        owner = route.endpoint.__qualname__.rpartition(".")[0]
        if owner not in own and owner.rpartition(".")[2] not in own:
            router.routes.remove(route)
            continue
        route.endpoint = route.endpoint.__get__(instance)
        kind: Any = type(route)
        options = inspect.signature(
            next(base for base in kind.__mro__ if base.__module__.startswith("fastapi.")).__init__
        ).parameters
        kind.__init__(route, **{name: getattr(route, name) for name in options if hasattr(route, name)})
    if hasattr(router, "_mark_routes_changed"):
        router._mark_routes_changed()


def application_of(instance: object) -> Any:
    """Returns None if the class has no ingress."""
    (app,) = getattr(instance, "_troupe_ingress", (None,))
    if inspect.isfunction(app) and not inspect.iscoroutinefunction(app):
        app = app()
    _bind_routes(getattr(app, "router", app), instance)
    if type(app).__name__ == "APIRouter":
        from fastapi import FastAPI

        router, app = app, FastAPI(openapi_url=None)
        app.include_router(router)
    return app
