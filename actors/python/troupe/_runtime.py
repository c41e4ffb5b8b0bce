"""The connection to a cluster, and what a process knows about itself."""

from __future__ import annotations

import atexit
import dataclasses
import os
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import _native, _preload
from ._environment import Workers

if TYPE_CHECKING:
    from ._actors import ActorHandle

COMMAND = str(Path(__file__).parent / "bin" / "troupe")
PYTHON_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
RESOURCE_NAMES = {"CPU": "cpu", "GPU": "gpu"}
# Workers import modules from the same directories as the driver.
_WORKER_CODE = "import sys; sys.path[:] = sys.argv[2:]; import troupe._worker; troupe._worker.main(sys.argv[1])"
# The .pth files of a virtual environment for `pip` may have added further directories.
_WORKER_CODE_WITH_PACKAGES = _WORKER_CODE.replace("sys.argv[2:]", "dict.fromkeys(filter(None, sys.argv[2:] + sys.path))")

_lock = threading.RLock()
_exiting = threading.Event()
kept_until_shutdown: dict[str, object] = {}
hosted_actor: dict[str, Any] = {}  # The identity of this process's actor, for all of its threads.


def receive(mailbox: _native.Mailbox) -> Any:
    os.read(mailbox.fileno(), 8)
    return mailbox.take()


def is_initialized() -> bool:
    return _native.session() != 0


def connect() -> None:
    if not _native.session():
        init(ignore_reinit_error=True)


def init(address: str | None = None, *, num_cpus: float | None = None, num_gpus: int | None = None, resources: Mapping[str, float] | None = None,
         object_store_memory: int | None = None, ignore_reinit_error: bool = False, runtime_env: Mapping[str, Any] | None = None,
         preload: Sequence[str] | None = None) -> None:
    """Connects to a cluster. The first call of any other function does so too.

    `address` is the head's HOST:PORT, "auto" for the current cluster, or "local" for a new cluster on this machine. Without
    it, a new cluster is started if none is running, or if one of the other arguments describes its node.

    `runtime_env` applies to all actors and functions, but not to this process. `working_dir` is a directory in whose copy they
    start, `env_vars` is a dict of variables, and `pip` is a list of requirements or a requirements file.

    `preload` names the modules that each node imports once, before it forks the workers. By default, these are NumPy and
    PyTorch, for the actors and functions that use them. An empty list preloads nothing."""
    sizes = {"--cpus": num_cpus, "--gpus": num_gpus, "--object-memory": object_store_memory}
    local = [f"{flag}={amount}" for flag, amount in sizes.items() if amount is not None]
    local += [f"--resource={name}={amount}" for name, amount in (resources or {}).items()]
    named = address or os.environ.get("TROUPE_HEAD")
    if local and named and named != "local":
        raise ValueError(f'num_cpus, num_gpus, resources and object_store_memory describe a new cluster, but the address is "{named}"; '
                         'leave them out, or pass address="local"')
    with _lock:
        if is_initialized():
            if ignore_reinit_error:
                return
            raise RuntimeError("troupe.init() has already been called; call troupe.shutdown() first, or pass ignore_reinit_error=True")
        if _exiting.is_set():
            raise RuntimeError("Python is exiting, so Troupe cannot connect to a cluster any more")
        workers = Workers.of(runtime_env)
        workers.variables |= _preload.variables_for(preload)
        code = _WORKER_CODE_WITH_PACKAGES if workers.has_packages else _WORKER_CODE
        command = [workers.executable, "-u", "-c", code, PYTHON_VERSION, *workers.paths]
        job_name = getattr(sys.modules.get("__main__"), "__file__", None) or sys.executable
        if address == "local":
            address, local = None, ["--nodes=1", *local]
        receive(_native.start(command, job_name, COMMAND, address or "", local, workers.begin_session(), os.fsencode(workers.working_dir)))


def shutdown() -> None:
    """Ends this program's job, and with it the actors that are not detached. It also happens when Python exits."""
    if _native.is_worker() or not is_initialized():
        return
    for stream in (sys.stdout, sys.stderr):
        if stream is not None and not stream.closed:
            stream.flush()
    kept_until_shutdown.clear()
    with _lock:
        _native.shutdown()
        for name in {"TROUPE_HEAD", "TROUPE_TOKEN"} & os.environ.keys():
            os.putenv(name, os.environ[name])  # A new local cluster has replaced them.


@atexit.register
def _at_exit() -> None:
    with _lock:
        _exiting.set()
    shutdown()


def _with_names_of_ray(amounts: dict[str, float]) -> dict[str, float]:
    names = {ours: theirs for theirs, ours in RESOURCE_NAMES.items()}
    return {names.get(name, name): amount for name, amount in amounts.items()}


def nodes() -> list[dict[str, Any]]:
    """Returns the NodeName, NodeID (the same), Alive, Resources and Available of each node."""
    connect()
    return [{"NodeID": name, "NodeName": name, "Alive": is_alive, "Resources": _with_names_of_ray(total), "Available": _with_names_of_ray(free)}
            for name, is_alive, total, free in _native.nodes()]


def _sum_over_nodes(key: str) -> dict[str, float]:
    sums: dict[str, float] = {}
    for node in nodes():
        for name, amount in node[key].items() if node["Alive"] else ():
            sums[name] = sums.get(name, 0) + amount
    return sums


def cluster_resources() -> dict[str, float]:
    return _sum_over_nodes("Resources")


def available_resources() -> dict[str, float]:
    return _sum_over_nodes("Available")


@dataclasses.dataclass(frozen=True)
class RuntimeContext:
    """The attributes of an actor are None in functions and in the driver."""

    job_id: str
    node: str  # It is empty in the driver.
    gpus: list[int] = dataclasses.field(default_factory=list)  # The slots on the node.
    actor_id: str | None = None
    actor_name: str | None = None
    incarnation: int | None = None  # It starts at 1, and increases with each restart.
    _handle: ActorHandle | None = None

    def get_job_id(self) -> str:
        return self.job_id

    def get_node_id(self) -> str:
        return self.node

    def get_actor_id(self) -> str | None:
        return self.actor_id

    def get_actor_name(self) -> str | None:
        return self.actor_name

    def is_canceled(self) -> bool:
        """Returns whether the caller of the running function or method has given up. Coroutines get CancelledError instead."""
        return _native.is_canceled()

    @property
    def was_current_actor_reconstructed(self) -> bool:
        return (self.incarnation or 1) > 1

    @property
    def current_actor(self) -> ActorHandle:
        """This handle does not keep the actor alive."""
        if self._handle is None:
            raise RuntimeError("current_actor is available only inside an actor")
        return self._handle


def get_runtime_context() -> RuntimeContext:
    connect()
    return RuntimeContext(**(hosted_actor or _native.identity()))


def get_gpu_ids() -> list[int]:
    return get_runtime_context().gpus
