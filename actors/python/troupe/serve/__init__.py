"""Python services behind Troupe's gateway, with the names of Ray Serve.

    from troupe import serve

    @serve.deployment(num_replicas=2)
    class Greeter:
        async def __call__(self, request):
            return f"hello, {request.query_params['name']}"

    serve.run(Greeter.bind(), blocking=True)

The gateway of `troupe serve` starts, routes, scales and updates the replicas. HTTP needs the extra `serve`. See
docs/guides/python-services.md."""

from . import config, exceptions, handle
from ._api import (
    delete,
    get_app_handle,
    get_deployment_handle,
    get_model_handle,
    run,
    shutdown,
    start,
    status,
)
from ._context import get_multiplexed_model_id, get_replica_context
from ._deployment import Application, Deployment, deployment
from ._ingress import ingress
from .batching import batch
from .config import HTTPOptions
from .multiplex import multiplexed

__all__ = [
    "Application",
    "Deployment",
    "HTTPOptions",
    "batch",
    "config",
    "delete",
    "deployment",
    "exceptions",
    "get_app_handle",
    "get_deployment_handle",
    "get_model_handle",
    "get_multiplexed_model_id",
    "get_replica_context",
    "handle",
    "ingress",
    "multiplexed",
    "run",
    "shutdown",
    "start",
    "status",
]
