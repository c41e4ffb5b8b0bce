"""Translates the arguments of a Tuner into a sweep file, and into what its trials need besides that."""

from __future__ import annotations

import dataclasses
import datetime
import math
import os
from collections.abc import Mapping, Sequence
from typing import Any

from .._runs import CheckpointConfig, FailureConfig, RunConfig, check_count, check_mode, refuse
from . import schedulers, search
from ._domains import Domain, generator
from ._space import Coordinates, Space, leaves

DEFAULT_METRIC = "_metric"  # The name of a number that a trial returns.
_MAX_RETRIES, _MAX_KEPT, _UNLIMITED_STEPS = 1000, 1_000_000, 10**15


@dataclasses.dataclass
class TuneConfig:
    """The objective, the search algorithm and the number of trials of a sweep.

    `search_alg` and `scheduler` are objects of troupe.tune.search and troupe.tune.schedulers, or their names.
    `num_samples=-1` runs trials until `time_budget_s` has passed.

    Each trial has a new process. With `reuse_actors`, trials share processes, and with them the state of modules.

    `shared` has the paths and patterns of the files that trials may read from each other, such as a cache."""

    mode: str | None = None
    metric: str | None = None
    search_alg: search.Searcher | str | None = None
    scheduler: schedulers.TrialScheduler | str | None = None
    num_samples: int = 1
    max_concurrent_trials: int | None = None
    time_budget_s: float | datetime.timedelta | None = None
    reuse_actors: bool = False
    trial_name_creator: None = None
    trial_dirname_creator: None = None
    shared: Sequence[str | os.PathLike[str]] = ()

    def __post_init__(self) -> None:
        refuse(self, "trial_name_creator trial_dirname_creator")
        if self.num_samples != -1:
            check_count("num_samples", self.num_samples, 1)
        if self.max_concurrent_trials is not None:
            check_count("max_concurrent_trials", self.max_concurrent_trials, 0)


@dataclasses.dataclass
class Experiment:
    """What the driver, the trials and a restored Tuner need besides the journal."""

    space: Space
    objectives: dict[str, str]  # The mode of each metric.
    default_metric: str | None
    time_attr: str
    run_config: RunConfig
    checkpoints: CheckpointConfig
    reuses_processes: bool
    indexed_repeats: int  # It is 0 unless the config has the index of its repeat.
    population_size: int
    repeats: int = 1
    name: str = ""
    resources: dict[str, float] = dataclasses.field(default_factory=dict)
    prefix: str = dataclasses.field(default_factory=lambda: os.urandom(3).hex()[:5])

    def trial_id(self, number: int) -> str:
        return f"{self.prefix}_{number:05}"

    def config(self, number: int, coordinates: Coordinates) -> dict[str, Any]:
        return self.space.config(coordinates) | (
            {"__trial_index__": (number - 1) % self.indexed_repeats} if self.indexed_repeats else {}
        )


def _named(argument: str, given: Any, kind: type, by_name: Mapping[str, Any]) -> Any:
    if not isinstance(given, kind) and not (isinstance(given, str) and given in by_name):
        raise ValueError(
            f"{argument} must be an object of {kind.__module__} or one of {', '.join(by_name)}, got {given!r}"
        )
    return by_name[given] if isinstance(given, str) else given


def _agreed(name: str, *holders: Any) -> list[str]:
    given = [value for holder in holders if (value := getattr(holder, name))]
    if any(value != given[0] for value in given):
        raise ValueError(f"TuneConfig, the scheduler and the searcher must have the same {name}, got {given}")
    return [] if not given else [given[0]] if isinstance(given[0], str) else list(given[0])


def _objectives(metrics: list[str], modes: list[str], needs_one: bool) -> dict[str, str]:
    for mode in modes:
        check_mode(mode)
    if not modes and not needs_one:
        return {}
    metrics = metrics or [DEFAULT_METRIC]
    if len(metrics) != len(modes):
        raise ValueError(
            f'the scheduler or the searcher needs a metric with a mode, as in TuneConfig(metric="loss", mode="min"), got the modes {modes}'
        )
    return dict(zip(metrics, modes, strict=True))


def _checked_space(
    param_space: dict[str, Any], searcher: search.Searcher, is_population: bool, count: int
) -> Space:
    space = Space(param_space)
    fixed = (
        "grid_search()"
        if space.has_grid
        else "sample_from() or nested distributions"
        if space.needs_drawing
        else "population-based training"
        if is_population
        else ""
    )
    if fixed and (searcher.algorithm != "random" or searcher.points_to_evaluate):
        raise ValueError(
            f"a sweep with {fixed} requires the default search_alg without points_to_evaluate, got {searcher.algorithm}"
        )
    if count == -1 and (space.needs_drawing or is_population):
        raise ValueError(
            "num_samples must be positive with sample_from(), nested distributions or population-based training, got -1"
        )
    return space


def _param_space(given: dict[str, Any] | None, searcher: search.Searcher) -> dict[str, Any]:
    own = searcher.space
    if own is None:
        return {} if given is None else given
    if (
        any(leaves(given))
        or not isinstance(own, dict)
        or not all(isinstance(value, Domain | dict | str | int | float) for value in own.values())
    ):
        raise ValueError(
            f"the space of a searcher must be a dict of Tune's distributions, and param_space must then have none, got {own!r}"
        )
    return (given or {}) | own


def plan(
    param_space: dict[str, Any] | None, settings: TuneConfig, run: RunConfig
) -> tuple[Experiment, dict[str, Any]]:
    """Returns the experiment and its sweep file, both without resources."""
    RunConfig.__post_init__(run)  # That of troupe.train allows more.
    searcher = _named(
        "search_alg",
        settings.search_alg or "random",
        search.Searcher,
        {name: search.Searcher(own) for name, own in search.BY_NAME.items()},
    )
    scheduler = _named(
        "scheduler",
        settings.scheduler or "fifo",
        schedulers.TrialScheduler,
        {name: kind() for name, kind in schedulers.BY_NAME.items()},
    )
    own = scheduler.settings()
    metrics, modes = (_agreed(name, settings, scheduler, searcher) for name in ("metric", "mode"))
    objectives = _objectives(metrics, modes, bool(own) or searcher.algorithm not in ("random", "sobol"))
    param_space = _param_space(param_space, searcher)
    space = _checked_space(param_space, searcher, "pbt" in own, settings.num_samples)
    count, random = int(settings.num_samples) * space.grid_size, generator(searcher.seed)
    checkpoints = run.checkpoint_config or CheckpointConfig()
    if "pbt" in own:
        max_steps = (
            run.stop.get(scheduler.time_attr, _UNLIMITED_STEPS)
            if isinstance(run.stop, Mapping)
            else _UNLIMITED_STEPS
        )
        mutated = space.draw(param_space, count, random, scheduler.hyperparam_mutations)
        own["pbt"] |= {"population_size": count, "max_steps": math.ceil(max_steps), "mutate": mutated}
        checkpoints = dataclasses.replace(
            checkpoints, num_to_keep=checkpoints.num_to_keep or 1
        )  # Each generation copies them.
    elif space.needs_drawing:
        space.draw(param_space, count, random, {})
    retries = (run.failure_config or FailureConfig()).max_failures
    budget = settings.time_budget_s
    own |= {
        "functions": True,
        "searcher": searcher.algorithm,
        "seed": int(random.uniform(0, 2**53)),
        "rank_by": "last",
        "keep": _MAX_KEPT,
        "retries": _MAX_RETRIES if retries == -1 else min(int(retries), _MAX_RETRIES),
        "repeats": int(searcher.repeat),
        "tuner": {"sequences": space.sequences()},
        "concurrency": min(
            (int(limit) for limit in (settings.max_concurrent_trials, searcher.max_concurrent) if limit),
            default=None,
        ),
        "time": budget
        and f"{math.ceil(budget.total_seconds() if isinstance(budget, datetime.timedelta) else budget)}s",
        "shared": [
            os.fspath(path)
            for path in (
                [settings.shared] if isinstance(settings.shared, str | os.PathLike) else settings.shared
            )
        ],
        "initial_trials": [space.initial_trial(point) for point in searcher.points_to_evaluate or ()],
    }
    goals = [
        {"name": name, "goal": "maximize" if mode == "max" else "minimize"}
        for name, mode in objectives.items()
    ]
    experiment = Experiment(
        space,
        objectives,
        next(iter(metrics or objectives), None),
        scheduler.time_attr,
        run,
        checkpoints,
        settings.reuse_actors,
        searcher.repeat * searcher.sets_index,
        count if "pbt" in own else 0,
        int(searcher.repeat),
    )
    return experiment, {
        "metrics": goals or None,
        "run_cap": count if count > 0 else None,
        "parameters": space.settings(),
        "troupe": own,
    }
