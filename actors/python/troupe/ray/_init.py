"""ray.init(), which accepts the arguments that change no result and refuses the others by name."""

from __future__ import annotations

import dataclasses
import logging
import os
from collections.abc import Mapping
from typing import Any

from .. import _native, _runtime
from .._environment import NAMESPACE_VARIABLE

# They configure Ray's logs, dashboard, directories and internal services.
_IGNORED = set(
    """
    configure_logging dashboard_host dashboard_port include_dashboard log_to_driver logging_config logging_format logging_level
    object_spilling_directory _driver_object_store_memory _enable_object_reconstruction _memory _metrics_export_port _node_ip_address _node_name
    _plasma_directory _redis_max_memory _redis_password _redis_username _skip_env_hook _system_config _temp_dir""".split()
)
# These have no effect if they are None, False or empty.
_UNSUPPORTED = set(
    """
    cgroup_path enable_resource_isolation labels local_mode proxy_server_url storage system_reserved_cpu system_reserved_memory
    _tracing_startup_hook""".split()
)
_logger = logging.getLogger("ray")


@dataclasses.dataclass
class JobConfig:
    runtime_env: Mapping[str, Any] | None = None
    ray_namespace: str | None = None
    metadata: Mapping[str, str] | None = None


class RayContext(dict[str, Any]):
    """The result of init(). At the end of a `with` block, it disconnects."""

    dashboard_url = None
    python_version = _runtime.PYTHON_VERSION

    @property
    def address_info(self) -> dict[str, Any]:
        """The addresses of the head and of this machine."""
        return dict(self)

    def disconnect(self) -> None:
        """Calls shutdown()."""
        shutdown()

    def __enter__(self) -> RayContext:
        return self

    def __exit__(self, *_: object) -> None:
        shutdown()


def init(
    address: str | None = None,
    *,
    num_cpus: float | None = None,
    num_gpus: int | None = None,
    resources: Mapping[str, float] | None = None,
    object_store_memory: int | None = None,
    ignore_reinit_error: bool = False,
    namespace: str | None = None,
    runtime_env: Mapping[str, Any] | None = None,
    job_config: JobConfig | None = None,
    **others: Any,
) -> RayContext:
    """Like troupe.init(), with the defaults of docs/guides/ray.md."""
    for name, value in others.items():
        if name not in _IGNORED and (name not in _UNSUPPORTED or value):
            raise (ValueError if name in _UNSUPPORTED else TypeError)(
                f"troupe.ray does not support the argument {name} of init(), got {value!r}; leave it out"
            )
    if address is None and "TROUPE_HEAD" not in os.environ:
        address = os.environ.get("RAY_ADDRESS") or None
    if address and "://" in address:
        raise ValueError(
            f'address must be HOST:PORT of a Troupe head, "auto" or "local", got {address!r}; a driver needs no Ray Client to run on another machine'
        )
    sizes = {
        "num_cpus": num_cpus,
        "num_gpus": num_gpus,
        "resources": resources or None,
        "object_store_memory": object_store_memory,
    }
    given = [name for name, size in sizes.items() if size is not None]
    if given and address is None and "TROUPE_HEAD" in os.environ:
        if not _runtime.is_initialized():
            _logger.warning(
                "troupe.ray: init() ignores %s, because TROUPE_HEAD names the cluster", ", ".join(given)
            )
        num_cpus = num_gpus = resources = object_store_memory = None
    if job_config is not None:
        runtime_env, namespace = runtime_env or job_config.runtime_env, namespace or job_config.ray_namespace
    defaults = {
        "TROUPE_LIMIT_MEMORY": "0",
        "TROUPE_LIMIT_THREADS": "1",
        NAMESPACE_VARIABLE: os.urandom(6).hex(),
    }
    if not (ignore_reinit_error and _runtime.is_initialized()):
        _runtime.start_session(
            address,
            num_cpus,
            num_gpus,
            resources,
            object_store_memory,
            ignore_reinit_error,
            runtime_env,
            namespace,
            {},
            defaults,
        )
    head = _native.head_address(_runtime.named_head())
    return RayContext(address=head, gcs_address=head, node_ip_address=_native.node_address(), webui_url=None)


def shutdown(_exiting_interpreter: bool = False, *, wait_for_processes: bool = False) -> None:
    """Like troupe.shutdown(). The arguments have no effect."""
    _runtime.shutdown()
