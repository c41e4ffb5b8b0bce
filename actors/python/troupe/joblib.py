"""A backend for joblib, and thereby for scikit-learn, whose batches are remote functions. It requires the package joblib.

troupe.joblib.register()
with joblib.parallel_backend("troupe"):
    search.fit(features, labels)
"""

from __future__ import annotations

import concurrent.futures
from collections.abc import Callable, Mapping
from typing import Any

import joblib
from joblib._parallel_backends import AutoBatchingMixin, ParallelBackendBase

from ._cluster import count_cpus
from .futures import Executor

__all__ = ["Backend", "register"]


class Backend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Runs joblib's batches as remote functions.

    n_jobs=-1 stands for the CPUs of the cluster. `ray_remote_args` has the options of the functions."""

    default_n_jobs = -1
    supports_timeout = supports_retrieve_callback = True

    def __init__(
        self,
        nesting_level: int | None = None,
        inner_max_num_threads: int | None = None,
        ray_remote_args: Mapping[str, Any] | None = None,
    ) -> None:
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        self.options = dict(ray_remote_args or {})
        self.executor: Executor | None = None

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs must not be 0")
        n_jobs = self.default_n_jobs if n_jobs is None else n_jobs
        return n_jobs if n_jobs > 0 else max(1, count_cpus() + 1 + n_jobs)

    def configure(
        self,
        n_jobs: int | None = 1,
        parallel: Any = None,
        ray_remote_args: Mapping[str, Any] | None = None,
        **_: Any,
    ) -> int:
        self.parallel = parallel
        self.options.update(ray_remote_args or {})
        self.n_jobs = self.effective_n_jobs(n_jobs)
        self.executor = Executor(self.n_jobs, **self.options)
        return self.n_jobs

    def submit(
        self, func: Callable[[], Any], callback: Callable[[Any], object] | None = None
    ) -> concurrent.futures.Future[Any]:
        if self.executor is None:
            raise RuntimeError("the backend has been terminated")
        future = self.executor.submit(func)
        future.get = future.result  # type: ignore[attr-defined]  # Releases of joblib before 1.3 call it.
        if callback is not None:
            future.add_done_callback(callback)
        return future

    apply_async = submit

    def retrieve_result_callback(self, future: concurrent.futures.Future[Any]) -> Any:
        return future.result()

    def terminate(self) -> None:
        if executor := self.executor:
            self.executor = None
            executor.terminate_workers()
        self.reset_batch_stats()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        self.terminate()
        if ensure_ready:
            self.configure(self.n_jobs, self.parallel)


def register(name: str = "troupe") -> None:
    """Registers the backend with joblib under this name."""
    joblib.register_parallel_backend(name, Backend)
