"""What the code of a replica knows about itself and about its request."""

from __future__ import annotations

import contextvars
import dataclasses
from typing import Any

from .exceptions import RayServeException


@dataclasses.dataclass
class ReplicaContext:
    """The result of get_replica_context()."""

    app_name: str
    deployment: str
    replica_tag: str
    link: Any = dataclasses.field(repr=False)
    ingress: str = dataclasses.field(repr=False)  # The deployment that answers under the application's name.
    servable_object: Any = None

    @property
    def replica_id(self) -> ReplicaId:
        """An object whose `unique_id` is the `replica_tag`."""
        return ReplicaId(self.replica_tag)


@dataclasses.dataclass(frozen=True)
class ReplicaId:
    unique_id: str


replica: ReplicaContext | None = None
MODEL_ID = contextvars.ContextVar("MODEL_ID", default="")


def get_replica_context() -> ReplicaContext:
    """Returns a description of the calling replica. Raises RayServeException outside of a deployment."""
    if replica is None:
        raise RayServeException("get_replica_context() works only in the code of a deployment")
    return replica


def get_multiplexed_model_id() -> str:
    """Returns the header serve_multiplexed_model_id of the request, or the handle's option multiplexed_model_id."""
    return MODEL_ID.get()
