"""The submodules of Ray that programs import, and Troupe's equivalent of each of their names."""

from __future__ import annotations

import importlib
import queue
import sys
from collections.abc import Callable
from types import ModuleType, SimpleNamespace
from typing import Any

import cloudpickle

import troupe

from .. import _actors, _placement, exceptions
from .._ray_import import PACKAGE, missing
from .._runtime import Id
from . import _api, _init

Contents = dict[str, Any]


def _named(source: object, names: str) -> Contents:
    return {name: getattr(source, name) for name in names.split()}


def _exceptions() -> Contents:
    ours = {
        name: value
        for name, value in vars(exceptions).items()
        if isinstance(value, type) and issubclass(value, exceptions.TroupeError)
    }
    aliases = {
        "TroupeError": "RayError",
        "TaskError": "RayTaskError UserCodeException",
        "ActorDiedError": "RayActorError",
        "AlreadyExistsError": "ActorAlreadyExistsError",
        "UnavailableError": "ActorUnavailableError",
        "InfeasibleError": "TaskUnschedulableError ActorUnschedulableError",
        "OverloadedError": "PendingCallsLimitExceeded",
        "PermissionDeniedError": "AuthenticationError",
    }
    # Troupe raises the base class of each in those cases, so they exist for the `except` clauses that also name others.
    special = {
        "WorkerCrashedError": "LocalRayletDiedError NodeDiedError OutOfMemoryError RuntimeEnvSetupError TaskPlacementGroupRemoved",
        "ActorDiedError": "ActorPlacementGroupRemoved",
        "ObjectStoreFullError": "OutOfDiskError",
        "TroupeError": "RaySystemError RpcError",
        "ObjectLostError": "ObjectFetchTimedOutError ObjectFreedError ObjectReconstructionFailedError OwnerDiedError",
    }
    return (
        ours
        | {name: ours[own] for own, names in aliases.items() for name in names.split()}
        | {
            name: type(name, (ours[base],), {"__module__": f"{PACKAGE}.exceptions"})
            for base, names in special.items()
            for name in names.split()
        }
    )


def _pool() -> Contents:
    from .. import multiprocessing

    class Pool(multiprocessing.Pool):
        def __init__(
            self, processes: int | None = None, *args: Any, ray_address: str | None = None, **kwargs: Any
        ) -> None:
            self._state = "INIT"
            _init.init(ray_address, ignore_reinit_error=True)
            super().__init__(processes, *args, **kwargs)

    return {
        "Pool": Pool,
        "TimeoutError": multiprocessing.TimeoutError,
        **_named(sys.modules["multiprocessing.pool"], "AsyncResult IMapIterator"),
    }


def _exports(name: str) -> Callable[[], Contents]:
    def load() -> Contents:
        module = importlib.import_module(f"{PACKAGE}.{name}")
        return _named(module, " ".join(module.__all__))

    return load


def _free(object_refs: object, local_only: bool = False) -> None:
    """In Ray, this is a hint. An object is freed when its last reference is dropped."""


def _register_ray() -> None:
    troupe.joblib.register("ray")


def _state() -> Contents:
    per_node = {
        "available_resources_per_node": lambda: _api.resources_per_node("Available"),
        "total_resources_per_node": lambda: _api.resources_per_node("Resources"),
    }
    shared = _named(_api, "available_resources cluster_resources") | per_node
    return shared | {
        "nodes": _api.nodes,
        "state": SimpleNamespace(
            **shared, node_table=_api.nodes, placement_group_table=troupe.placement_group_table
        ),
    }


def _state_api() -> Contents:
    return _named(_api, "list_actors list_nodes") | {"get_actor": _api.get_actor_state}


def _worker() -> Contents:
    return _named(sys.modules[PACKAGE], "SCRIPT_MODE WORKER_MODE get init put shutdown wait") | {
        "global_worker": _api.RuntimeContext.worker,
        "RayContext": _init.RayContext,
    }


def _services() -> Contents:
    return _named(troupe, "get_node_ip_address")


def _constants() -> Contents:
    return {"REDIS_DEFAULT_PASSWORD": ""}


def _debugger() -> Contents:
    return _named(troupe.debugger, "set_trace")


def _train_session() -> Contents:
    """Libraries ask it whether their caller is in a training."""
    from ..train._session import running

    return {"get_session": lambda: running[0] if running else None}


def _of_tune(module: str, names: str) -> Callable[[], Contents]:
    return lambda: _named(importlib.import_module(f"troupe.tune{module}"), names)


_RUNS = "Checkpoint CheckpointConfig FailureConfig Result RunConfig"
_TUNE = {
    "air": _of_tune("", _RUNS),
    "air.config": _of_tune("", _RUNS),
    "air.session": _of_tune("", "get_checkpoint report"),
    "tune.error": _of_tune("", "TuneError"),
    "tune.result_grid": _of_tune("", "ResultGrid"),
    "tune.schedulers.async_hyperband": _of_tune(".schedulers", "ASHAScheduler AsyncHyperBandScheduler"),
    "tune.schedulers.hyperband": _of_tune(".schedulers", "HyperBandScheduler"),
    "tune.schedulers.pbt": _of_tune(".schedulers", "PopulationBasedTraining"),
    "tune.search.basic_variant": _of_tune(".search", "BasicVariantGenerator"),
    "tune.search.bayesopt": _of_tune(".search", "BayesOptSearch"),
    "tune.search.hyperopt": _of_tune(".search", "HyperOptSearch"),
    "tune.search.optuna": _of_tune(".search", "OptunaSearch"),
    "tune.search.sample": _of_tune("._domains", "Categorical Domain Float Function Integer"),
    "tune.tune_config": _of_tune("", "TuneConfig"),
    "tune.tuner": _of_tune("", "Tuner"),
}
_GROUPS = "get_current_placement_group get_placement_group placement_group placement_group_table remove_placement_group"
CONTENTS: dict[str, Callable[[], Contents]] = {
    "_private": dict,
    "_private.internal_api": lambda: {"free": _free},
    "_private.ray_constants": _constants,
    "_private.services": _services,
    "_private.state": _state,
    "_private.worker": _worker,
    "_raylet": lambda: _named(
        sys.modules[PACKAGE], "ActorID JobID NodeID ObjectRef ObjectRefGenerator PlacementGroupID"
    ),
    "actor": lambda: (
        _named(_actors, "ActorClass ActorHandle ActorMethod exit_actor method")
        | {"ActorProxy": troupe.ActorHandle}
    ),
    "cloudpickle": lambda: (
        {name: value for name, value in vars(cloudpickle).items() if not name.startswith("__")}
        | {"__version__": cloudpickle.__version__}
    ),
    "data.collate_fn": lambda: _named(
        importlib.import_module("troupe.data.iterator"),
        "ArrowBatchCollateFn NumpyBatchCollateFn PandasBatchCollateFn",
    ),
    "data.datasource.partitioning": lambda: _named(
        importlib.import_module("troupe.data.datasource"), "PartitionStyle Partitioning"
    ),
    "exceptions": _exceptions,
    "experimental": dict,
    "experimental.state": dict,
    "experimental.state.api": _state_api,
    "internal": lambda: {"free": _free},
    "job_config": lambda: _named(_init, "JobConfig"),
    "ray_constants": _constants,
    "remote_function": lambda: _named(troupe, "RemoteFunction"),
    "runtime_context": lambda: _named(_api, "RuntimeContext get_runtime_context"),
    "runtime_env": lambda: _named(_api, "RuntimeEnv") | {"RuntimeEnvConfig": dict},
    "services": _services,
    "state": _state,
    "train._internal": dict,
    "train._internal.session": _train_session,
    **_TUNE,
    "types": lambda: _named(troupe, "ObjectRef"),
    "util": lambda: (
        _named(
            troupe,
            f"ActorPool deregister_serializer get_node_ip_address list_named_actors register_serializer {_GROUPS}",
        )
        | _named(_api, "as_completed")
    ),
    "util.actor_pool": lambda: _named(troupe, "ActorPool"),
    "util.annotations": lambda: dict.fromkeys(["Deprecated", "DeveloperAPI", "PublicAPI"], _api.annotation),
    "util.client": lambda: {
        "ray": SimpleNamespace(is_connected=lambda: False)
    },  # A driver never uses Ray Client.
    "util.collective": _exports("_collective"),
    "util.collective.collective": _exports("_collective"),
    "util.collective.types": lambda: _named(
        importlib.import_module(f"{PACKAGE}._collective"), "Backend ReduceOp"
    ),
    "util.dask": _exports("_dask"),
    "util.joblib": lambda: {"register_ray": _register_ray},
    "util.joblib.ray_backend": lambda: {"RayBackend": troupe.joblib.Backend},
    "util.metrics": _exports("_metrics"),
    "util.multiprocessing": _pool,
    "util.multiprocessing.pool": lambda: _named(
        importlib.import_module(f"{PACKAGE}.util.multiprocessing"),
        "AsyncResult IMapIterator Pool TimeoutError",
    ),
    "util.pdb": _debugger,
    "util.placement_group": lambda: (
        _named(_placement, f"PlacementGroup PlacementGroupSchedulingStrategy {_GROUPS}")
        | {"PlacementGroupID": Id}
    ),
    "util.queue": lambda: _named(queue, "Empty Full") | _named(troupe, "Queue"),
    "util.rpdb": _debugger,
    "util.scheduling_strategies": lambda: (
        _named(troupe, "NodeAffinitySchedulingStrategy PlacementGroupSchedulingStrategy")
        | {"SchedulingStrategyT": Any}
    ),
    "util.serialization": lambda: _named(troupe, "deregister_serializer register_serializer"),
    "util.state": _state_api,
    "util.state.api": _state_api,
    "worker": _worker,
}


def submodule(parent: str, name: str) -> ModuleType:
    """Programs use submodules that they have not imported, because Ray imports them itself."""
    of_ray = f"ray{parent.removeprefix(PACKAGE)}.{name}"
    if name.startswith("__"):
        raise AttributeError(name)
    try:
        return importlib.import_module(f"{parent}.{name}")
    except ModuleNotFoundError as error:
        if error.name != of_ray:
            raise
        raise AttributeError(missing(of_ray)) from None


class _Module(ModuleType):
    def __getattr__(self, name: str) -> ModuleType:
        return submodule(self.__name__, name)

    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.import_module, (self.__name__,)

    def __setattr__(self, name: str, value: Any) -> None:
        """Importing the module ray.util.placement_group must not replace the function of that name."""
        if not (isinstance(value, ModuleType) and callable(vars(self).get(name))):
            super().__setattr__(name, value)


class _Loader:
    def create_module(self, spec: Any) -> ModuleType:
        return _Module(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        vars(module).update(CONTENTS[module.__name__.removeprefix(f"{PACKAGE}.")]())


LOADER = _Loader()
