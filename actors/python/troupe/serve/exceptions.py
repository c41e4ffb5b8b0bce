"""The failures of a handle's call that the called code has not raised itself."""

from ..exceptions import TaskCancelledError, TroupeError


class RayServeException(TroupeError):  # noqa: N818  The name is Ray's.
    """The base class of the failures of troupe.serve."""


class BackPressureError(RayServeException):
    """The deployment's queue is full (max_queued_requests)."""


class RequestCancelledError(RayServeException, TaskCancelledError):
    """The call, or the request that has made it, was cancelled."""


class DeploymentUnavailableError(RayServeException):
    """The deployment is not serving, or cannot load a replica."""
