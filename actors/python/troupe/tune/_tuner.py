"""Starts and restores sweeps, and shows their progress. The controller makes all decisions."""

from __future__ import annotations

import contextlib
import io
import json
import os
import pickle
import shutil
import sys
import time
from pathlib import Path
from typing import Any, NoReturn

import cloudpickle

from .. import _native, _ray_import
from .._actors import ActorHandle
from .._cluster import cluster_resources
from .._runs import FailureConfig, RunConfig, local_path
from .._runtime import connect
from ._plan import Experiment, TuneConfig, plan
from ._results import STATE_FILE, STATE_VERSION, ResultGrid, TuneError, read_experiment
from ._trainable import Configured
from ._trial_files import describe_error

_SUCCESSOR_FILE = "successor"  # It names the latest sweep that was given the name of this directory.
_PROGRESS_SECONDS = 5
_PLAN_RESOURCES = {"CPU": "cpus", "GPU": "gpus", "memory": "memory"}


class _LostReference:
    def __reduce__(self) -> NoReturn:
        raise ValueError(
            "param_space had object references or actor handles, which ended with their program; pass it to Tuner.restore() again"
        )


class _StatePickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    def reducer_override(self, value: Any) -> Any:
        return (
            (_LostReference, ())
            if isinstance(value, _native.ObjectRef | ActorHandle)
            else super().reducer_override(value)
        )


def _sweeps_named(directory: Path) -> list[Path]:
    """Returns the Tuner's sweep in the directory, and the latest one that was given its name, as far as they exist."""
    successor = directory / _SUCCESSOR_FILE
    later = [directory.with_name(successor.read_text())] if successor.exists() else []
    return [one for one in (directory, *later) if (one / STATE_FILE).exists()]


def _progress(view: _native.SweepView, experiment: Experiment) -> str:
    text = f"{view.complete + view.stopped + view.failed}{f' of {view.max_trials}' if view.max_trials else ''} trials finished"
    counts = {
        "running": view.running,
        "stopped early": view.stopped,
        "failed": view.failed - view.diverged,
        "diverged": view.diverged,
    }
    text += "".join(f", {count} {label}" for label, count in counts.items() if count)
    return text + (
        f"; best {experiment.default_metric} {view.best[1]:.5g} (trial {view.best[0]})"
        if view.best[0]
        else ""
    )


class Tuner:
    """Runs `trainable(config)` for configs from `param_space`, as many at a time as fit on the cluster."""

    def __init__(
        self,
        trainable: Any,
        *,
        param_space: dict[str, Any] | None = None,
        tune_config: TuneConfig | None = None,
        run_config: RunConfig | None = None,
    ) -> None:
        self._trainable = Configured(trainable)
        self._arguments = param_space, tune_config or TuneConfig(), run_config or RunConfig()
        self._experiment: Experiment | None = None
        self._directory = ""
        self._failed_trials = "skip"
        self._restored: list[Path] = []  # The sweep that restore() has opened, and its successor.

    @classmethod
    def can_restore(cls, path: str | os.PathLike[str]) -> bool:
        """Returns whether restore() finds a sweep at this path."""
        return bool(_sweeps_named(Path(local_path("path", path))))

    @classmethod
    def restore(
        cls,
        path: str | os.PathLike[str],
        trainable: Any,
        resume_unfinished: bool = True,
        resume_errored: bool = False,
        restart_errored: bool = False,
        param_space: dict[str, Any] | None = None,
    ) -> Tuner:
        """Returns a Tuner whose fit() continues the sweep in the directory. Unfinished trials continue from their checkpoints.
        Failed ones do so with `resume_errored`, and start over with `restart_errored`. If that leaves nothing to do, fit() continues
        the latest sweep that was given the same name, unless that has finished too.

        `param_space` is needed only if it has object references or actor handles."""
        if not resume_unfinished:
            raise ValueError(
                "Troupe does not support resume_unfinished=False; get_results() returns the results without running any trial"
            )
        tuner, named = cls(trainable, param_space=param_space), Path(local_path("path", path))
        tuner._restored = sweeps = _sweeps_named(named) or [named]
        if sweeps != [named]:
            print(
                f"warning: opening {sweeps[0]}; several sweeps were named {named.name}, and the latest one is {sweeps[-1]}",
                file=sys.stderr,
            )
        tuner._open(sweeps[0])
        tuner._failed_trials = "restart" if restart_errored else "resume" if resume_errored else "skip"
        return tuner

    def get_results(self) -> ResultGrid:
        """Returns the results so far. It needs no cluster."""
        if self._experiment is None:
            raise RuntimeError("the sweep has no results yet; call fit() first")
        return ResultGrid(self._directory, self._experiment)

    def fit(self) -> ResultGrid:
        """Runs the sweep.

        Returns when all trials have ended, also if some have failed. After KeyboardInterrupt, or the TuneError that
        `troupe sweep stop` causes, another call continues the sweep. After its end, another call starts a new sweep,
        unless this Tuner was restored."""
        connect()
        if self._restored and not self._has_work(self._directory):
            if not self._has_work(str(self._restored[-1])):
                print(f"the sweep in {self._directory} has already finished", file=sys.stderr)
            else:
                print(
                    f"the sweep in {self._directory} has finished; continuing {self._restored[-1]}, which was given the same name",
                    file=sys.stderr,
                )
                self._open(self._restored[-1])
        earlier = self._experiment
        experiment, sweep_file = (
            (earlier, None)
            if earlier and (self._restored or self._has_work(self._directory))
            else self._plan()
        )
        custom = {
            name: amount for name, amount in experiment.resources.items() if name not in _PLAN_RESOURCES
        }
        driver = _native.SweepDriver((self._trainable, experiment), custom, experiment.reuses_processes)
        if sweep_file:
            self._begin(experiment, sweep_file)
        self._retry_failed_trials()
        try:
            driver.start(self._directory)
            self._follow(driver, experiment)
        except BaseException:
            with contextlib.suppress(Exception):  # The first error explains more.
                driver.release(True)
            print(
                f"the sweep was interrupted; continue it with Tuner.restore({self._directory!r}, trainable).fit()",
                file=sys.stderr,
            )
            raise
        driver.release(False)
        results = self.get_results()
        for result in results:
            if result.error is not None:  # A trial whose process has died could not describe that itself.
                describe_error(Path(result.path), f"{result.error}\n")
        return results

    def _open(self, directory: Path) -> None:
        experiment, param_space = read_experiment(directory), self._arguments[0]
        if param_space is not None:
            experiment.space.take_objects(param_space)
        self._directory, self._experiment = str(directory), experiment

    def _trials_to_retry(self, directory: str) -> list[str]:
        return (
            [files for _, state, _, _, files in _native.read_trials(directory) if state == "failed"]
            if self._failed_trials != "skip"
            else []
        )

    def _has_work(self, directory: str) -> bool:
        return not _native.is_sweep_over(directory) or bool(self._trials_to_retry(directory))

    def _plan(self) -> tuple[Experiment, dict[str, Any]]:
        experiment, sweep_file = plan(*self._arguments)
        if not isinstance(self._trainable.target, type) and (
            experiment.checkpoints.checkpoint_frequency or experiment.checkpoints.checkpoint_at_end
        ):
            raise ValueError(
                "checkpoint_frequency and checkpoint_at_end apply to a Trainable class; a function passes its checkpoints to report()"
            )
        experiment.name = sweep_file["name"] = experiment.run_config.name or self._trainable.__name__.strip(
            "<>"
        )
        experiment.resources = dict(self._trainable.resources.bundles[0])
        own, needed, available = (
            sweep_file["troupe"],
            self._trainable.resources.required_resources,
            cluster_resources(),
        )
        own |= {"cpus": 0} | {
            key: int(amount) if key == "memory" else amount
            for name, key in _PLAN_RESOURCES.items()
            if (amount := experiment.resources.get(name))
        }
        if len(self._trainable.resources.bundles) > 1:
            fitting = max(
                min((int(available.get(name, 0) / amount) for name, amount in needed.items()), default=1), 1
            )
            own["concurrency"] = min(fitting, own["concurrency"] or fitting)
        if available.get("GPU") and "GPU" not in needed and experiment.run_config.verbose != 0:
            print(
                'warning: trials cannot see the GPUs of the cluster; with_resources(trainable, {"gpu": 1}) gives each one a GPU',
                file=sys.stderr,
            )
        return experiment, sweep_file

    def _begin(self, experiment: Experiment, sweep_file: dict[str, Any]) -> None:
        state = io.BytesIO()
        pickle.dump(STATE_VERSION, state)
        _StatePickler(state).dump(experiment)
        default = (
            os.path.expanduser("~/ray_results")
            if _ray_import.FINDER.answers_ray
            else os.path.abspath("sweeps")
        )
        named = Path(experiment.run_config.storage_path or default, experiment.name)
        self._directory = _native.begin_sweep(
            str(named), json.dumps(sweep_file, ensure_ascii=False, default=lambda number: number.item())
        )
        partial = Path(self._directory, f"{STATE_FILE}.partial")
        partial.write_bytes(state.getvalue())
        partial.replace(partial.with_name(STATE_FILE))
        if experiment.run_config.name and self._directory != str(named):
            (named / _SUCCESSOR_FILE).write_text(Path(self._directory).name)
        self._experiment = experiment

    def _retry_failed_trials(self) -> None:
        failed = self._trials_to_retry(self._directory)
        policy, self._failed_trials = self._failed_trials, "skip"
        if failed and self._experiment and self._experiment.population_size:
            raise ValueError(
                "resume_errored and restart_errored do not apply to population-based training, which has replaced its failed trials"
            )
        if failed:
            _native.retry_failed_trials(self._directory)
        for directory in failed if policy == "restart" else ():
            shutil.rmtree(directory, ignore_errors=True)

    def _follow(self, driver: _native.SweepDriver, experiment: Experiment) -> None:
        is_verbose = experiment.run_config.verbose != 0
        fails_fast = (experiment.run_config.failure_config or FailureConfig()).fail_fast
        shown, shown_at = "", time.monotonic()
        if is_verbose:
            print(f"running the sweep in {self._directory}", flush=True)
            print(
                "note: Troupe cannot tell if trials share a file that only a native library or a child process opens; keep such files in the trial's directory",
                flush=True,
            )
        while True:
            view = driver.turn()
            for message in view.update:
                print(message, file=sys.stderr, flush=True)
            if (
                is_verbose
                and (view.over or time.monotonic() > shown_at + _PROGRESS_SECONDS)
                and (text := _progress(view, experiment)) != shown
            ):
                shown, shown_at = text, time.monotonic()
                print(text, flush=True)
            if view.over:
                break
            if fails_fast and view.failed > view.diverged and not view.closed:
                driver.close("a trial has failed, and fail_fast is set")
            if _native.is_asked_to_stop(self._directory):
                raise TuneError(f"`troupe sweep stop` has stopped the sweep in {self._directory}")
        if view.closed != "done":
            print(f"sweep ended: {view.closed}", file=sys.stderr, flush=True)
