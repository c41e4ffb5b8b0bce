"""The connection to a cluster, and what a process knows about itself."""

from __future__ import annotations

import atexit
import dataclasses
import os
import signal
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import _native, _preload
from ._environment import NAMESPACE_VARIABLE, Workers, current_runtime_env, session_variable

if TYPE_CHECKING:
    from ._actors import ActorHandle

COMMAND = str(Path(__file__).parent / "bin" / "troupe")
PYTHON_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
RESOURCE_NAMES = {"CPU": "cpu", "GPU": "gpu"}
# Workers import modules from the same directories as the driver.
_WORKER_CODE = (
    "import sys; sys.path[:] = sys.argv[2:]; import troupe._worker; troupe._worker.main(sys.argv[1])"
)
# The .pth files of a virtual environment for `pip` may have added further directories.
_WORKER_CODE_WITH_PACKAGES = _WORKER_CODE.replace(
    "sys.argv[2:]", "dict.fromkeys(filter(None, sys.argv[2:] + sys.path))"
)

_lock = threading.RLock()
_exiting = threading.Event()
kept_until_shutdown: dict[str, object] = {}
hosted_actor: dict[str, Any] = {}  # The identity of this process's actor, for all of its threads.
assignment: dict[
    str, Any
] = {}  # The `resources` other than CPUs and the `group` of this worker, and whether that `captures` its children.
_session: dict[str, str] = {}
_SEPARATOR = "::"


class Id(str):
    """An identifier, with the methods of Ray's."""

    def hex(self) -> str:
        return str(self)

    def binary(self) -> bytes:
        return self.encode()

    def is_nil(self) -> bool:
        return not self


def current_namespace() -> str:
    return session_variable(NAMESPACE_VARIABLE)


def check_namespace(namespace: object) -> str:
    if not isinstance(namespace, str) or _SEPARATOR in namespace:
        raise ValueError(f"namespace must be a string without {_SEPARATOR!r}, got {namespace!r}")
    return namespace


def full_name(name: str, namespace: str | None = None) -> str:
    """Returns the name that the head, the commands and C++ use."""
    namespace = current_namespace() if namespace is None else check_namespace(namespace)
    return f"{namespace}{_SEPARATOR}{name}" if namespace and name else name


def split_name(name: str) -> tuple[str, str]:
    namespace, found, rest = name.partition(_SEPARATOR)
    return (namespace, rest) if found else ("", name)


def named_head() -> str:
    """Returns the address that init() was given, or "" if the environment names the cluster."""
    return _session.get("head", "")


def receive(mailbox: _native.Mailbox) -> Any:
    os.read(mailbox.fileno(), 8)
    return mailbox.take()


def is_initialized() -> bool:
    """Returns whether this process is connected to a cluster."""
    return _native.session() != 0


def connect() -> None:
    if not _native.session():
        implicit_init[0](ignore_reinit_error=True)


def init(
    address: str | None = None,
    *,
    num_cpus: float | None = None,
    num_gpus: int | None = None,
    resources: Mapping[str, float] | None = None,
    object_store_memory: int | None = None,
    ignore_reinit_error: bool = False,
    runtime_env: Mapping[str, Any] | None = None,
    preload: Sequence[str] | None = None,
    namespace: str | None = None,
) -> None:
    """Connects to a cluster. The first call of any other function does so too.

    `address` is the head's HOST:PORT, "auto" for the current cluster, or "local" for a new cluster on this machine. Without
    it, a new cluster is started if none is running, or if one of the other arguments describes its node.

    `runtime_env` applies to all actors and functions, but not to this process. `working_dir` is a directory in whose copy they
    start, `py_modules` is a list of modules or their paths, `env_vars` is a dict of variables, and `pip` is a list of
    requirements or a requirements file.

    `preload` names the modules that each node imports once, before it forks the workers. By default, these are NumPy and
    PyTorch, for the actors and functions that use them. An empty list preloads nothing.

    The names of actors and placement groups are visible only in their `namespace` (default: the one without a name)."""
    start_session(
        address,
        num_cpus,
        num_gpus,
        resources,
        object_store_memory,
        ignore_reinit_error,
        runtime_env,
        namespace,
        _preload.variables_for(preload),
        {},
    )


implicit_init: list[Callable[..., object]] = [
    init
]  # troupe.ray replaces it with one that has Ray's defaults.


def start_session(
    address: str | None,
    num_cpus: float | None,
    num_gpus: int | None,
    resources: Mapping[str, float] | None,
    object_store_memory: int | None,
    ignore_reinit_error: bool,
    runtime_env: Mapping[str, Any] | None,
    namespace: str | None,
    variables: Mapping[str, str],
    defaults: Mapping[str, str],
) -> None:
    """The workers get the `variables`, and those of the `defaults` that neither the runtime_env nor this process has."""
    sizes = {
        "--cpus": num_cpus,
        "--gpus": num_gpus,
        "--object-memory": object_store_memory and int(object_store_memory),
    }
    local = [f"{flag}={amount}" for flag, amount in sizes.items() if amount is not None]
    local += [f"--resource={name}={amount}" for name, amount in (resources or {}).items()]
    named = address or os.environ.get("TROUPE_HEAD")
    if local and named and named != "local":
        raise ValueError(
            f'num_cpus, num_gpus, resources and object_store_memory describe a new cluster, but the address is "{named}"; '
            'leave them out, or pass address="local"'
        )
    with _lock:
        if is_initialized():
            if ignore_reinit_error:
                return
            raise RuntimeError(
                "troupe.init() has already been called; call troupe.shutdown() first, or pass ignore_reinit_error=True"
            )
        if _exiting.is_set():
            raise RuntimeError("Python is exiting, so Troupe cannot connect to a cluster any more")
        workers = Workers.of(runtime_env)
        # A worker has no terminal.
        defaults = {"PYTHONBREAKPOINT": "troupe.debugger.set_trace", **defaults}
        workers.variables = (
            {name: value for name, value in defaults.items() if name not in os.environ}
            | workers.variables
            | dict(variables)
        )
        if namespace is not None:
            workers.variables[NAMESPACE_VARIABLE] = check_namespace(namespace)
        code = _WORKER_CODE_WITH_PACKAGES if workers.has_packages else _WORKER_CODE
        command = [workers.executable, "-u", "-c", code, PYTHON_VERSION, *workers.paths]
        job_name = getattr(sys.modules.get("__main__"), "__file__", None) or sys.executable
        # The head shows these instead of the arguments of the workers' command.
        workers.variables["TROUPE_DRIVER_ARGUMENTS"] = "\x1f".join(getattr(sys, "argv", [])[1:])[:4000]
        if address == "local":
            address, local = None, ["--nodes=1", *local]
        _session["head"] = "" if address in (None, "auto") else str(address)
        _preload.note_variables()
        with workers.directory_to_upload(receive) as upload:
            receive(
                _native.start(
                    command,
                    job_name,
                    COMMAND,
                    address or "",
                    local,
                    workers.begin_session(),
                    os.fsencode(upload),
                )
            )


def shutdown() -> None:
    """Disconnects from the cluster, and terminates the program's actors unless they are detached. It also happens when Python exits."""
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
    # The wait for the last calls runs no Python code, so Python's own handler could not end it.
    is_main = threading.current_thread() is threading.main_thread()
    if is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    shutdown()


@dataclasses.dataclass(frozen=True)
class RuntimeContext:
    """Describes the calling actor, function or driver. get_runtime_context() returns it.

    The attributes of an actor are None in functions and in the driver."""

    job_id: str
    node: str  # It is empty in the driver.
    gpus: list[int] = dataclasses.field(default_factory=list)  # The slots on the node.
    actor_id: str | None = None
    actor_name: str | None = None
    incarnation: int | None = None  # It starts at 1, and increases with each restart.
    _handle: ActorHandle | None = None

    def get_job_id(self) -> str:
        """Returns the ID of the program, which Ray calls a job."""
        return self.job_id

    def get_node_id(self) -> str:
        """Returns the name of this worker's node, or an empty string in the driver."""
        return self.node

    def get_actor_id(self) -> str | None:
        """Returns the actor's ID, or None outside of an actor."""
        return self.actor_id

    def get_actor_name(self) -> str | None:
        """Returns the actor's name, or None outside of an actor."""
        return self.actor_name

    @property
    def namespace(self) -> str:
        """The namespace in which this program's names are visible."""
        return current_namespace()

    @property
    def runtime_env(self) -> dict[str, Any]:
        """The runtime_env of init(), with the variables of this actor or function."""
        return current_runtime_env()

    def get_assigned_resources(self) -> dict[str, float]:
        """Returns what this actor or function has reserved."""
        cpus = _native.own_cpus()
        return ({"CPU": cpus} if cpus else {}) | dict(assignment.get("resources", {}))

    def get_accelerator_ids(self) -> dict[str, list[str]]:
        """Returns the assigned GPUs, as in {"GPU": ["0"]}."""
        return {"GPU": [str(slot) for slot in self.gpus]}

    def get_placement_group_id(self) -> str | None:
        """Returns the ID of the placement group in which this actor or function runs, or None."""
        return assignment["group"].id if assignment.get("group") else None

    @property
    def should_capture_child_tasks_in_placement_group(self) -> bool:
        """Whether the actors and functions that this one starts run in its placement group by default."""
        return bool(assignment.get("captures"))

    def is_canceled(self) -> bool:
        """Returns whether the caller of the running function or method has given up. Coroutines get CancelledError instead."""
        return _native.is_canceled()

    @property
    def was_current_actor_reconstructed(self) -> bool:
        """Whether the actor has been restarted."""
        return (self.incarnation or 1) > 1

    @property
    def current_actor(self) -> ActorHandle:
        """A handle to the calling actor, which does not keep the actor alive. Raises RuntimeError outside of an actor."""
        if self._handle is None:
            raise RuntimeError("current_actor is available only inside an actor")
        return self._handle


def get_runtime_context() -> RuntimeContext:
    """Returns a description of the calling actor, function or driver."""
    connect()
    return RuntimeContext(**hosted_actor or _native.identity())


def get_gpu_ids() -> list[int]:
    """Returns the node's indices of the GPUs that the calling actor or function has been assigned."""
    return get_runtime_context().gpus
