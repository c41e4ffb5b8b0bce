"""ray.util.dask: Dask's own local scheduler, whose tasks are remote functions. Their results pass through the driver."""

from __future__ import annotations

from typing import Any

from .._cluster import count_cpus
from ..futures import Executor

__all__ = ["disable_dask_on_ray", "enable_dask_on_ray", "ray_dask_get"]


def ray_dask_get(dsk: Any, keys: Any, num_workers: int | None = None, **kwargs: Any) -> Any:
    import dask.local

    for name in kwargs:
        if name.startswith("ray_"):
            raise ValueError(f"troupe.ray does not support the argument {name} of ray_dask_get()")
    workers = num_workers or count_cpus()
    executor = Executor(workers)
    try:
        return dask.local.get_async(executor.submit, workers, dsk, keys, **kwargs)
    finally:
        executor.terminate_workers()


def enable_dask_on_ray(shuffle: str = "tasks", use_shuffle_optimization: bool = True) -> Any:
    import dask.config

    return dask.config.set({"scheduler": ray_dask_get, "dataframe.shuffle.method": shuffle})


def disable_dask_on_ray() -> Any:
    import dask.config

    return dask.config.set({"scheduler": None, "dataframe.shuffle.method": None})
