"""Search algorithms. These classes only choose and configure a searcher of the sweep's controller, so they need neither
Optuna, Hyperopt nor bayesian-optimization, and do not propose the same values as those libraries."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Any

from .._runs import check_count

__all__ = [
    "BasicVariantGenerator",
    "BayesOptSearch",
    "ConcurrencyLimiter",
    "HyperOptSearch",
    "OptunaSearch",
    "Repeater",
    "Searcher",
]
__path__: list[str] = []  # troupe.ray adds Ray's submodules.
Points = Sequence[Mapping[str, Any]] | None
BY_NAME = {name: name for name in ("random", "sobol", "tpe", "bayes", "cma-es")} | {
    "variant_generator": "random",
    "optuna": "tpe",
    "hyperopt": "tpe",
    "bayesopt": "bayes",
}


@dataclasses.dataclass
class Searcher:
    """The base class of the searchers.

    `algorithm` is random, sobol, tpe, bayes or cma-es. Lists of metrics and modes give several objectives."""

    algorithm: str
    space: dict[str, Any] | None = None
    metric: str | Sequence[str] | None = None
    mode: str | Sequence[str] | None = None
    points_to_evaluate: Points = None
    seed: Any = None
    max_concurrent: int = 0
    repeat: int = 1
    sets_index: bool = False

    def __init_subclass__(cls) -> None:
        if cls.__module__ != __name__:
            raise TypeError(
                f"Troupe cannot run the searcher {cls.__name__}; to run a search of your own, submit remote functions"
            )


class BasicVariantGenerator(Searcher):
    """Random search and grid search."""

    def __init__(
        self, points_to_evaluate: Points = None, max_concurrent: int = 0, *, random_state: Any = None
    ) -> None:
        super().__init__(
            "random", points_to_evaluate=points_to_evaluate, seed=random_state, max_concurrent=max_concurrent
        )


class OptunaSearch(Searcher):
    """The tree-structured Parzen estimator, which is Optuna's default."""

    def __init__(
        self,
        space: dict[str, Any] | None = None,
        metric: str | Sequence[str] | None = None,
        mode: str | Sequence[str] | None = None,
        points_to_evaluate: Points = None,
        *,
        seed: int | None = None,
    ) -> None:
        super().__init__("tpe", space, metric, mode, points_to_evaluate, seed)


class HyperOptSearch(Searcher):
    """The tree-structured Parzen estimator."""

    def __init__(
        self,
        space: dict[str, Any] | None = None,
        metric: str | None = None,
        mode: str | None = None,
        points_to_evaluate: Points = None,
        *,
        random_state_seed: int | None = None,
    ) -> None:
        super().__init__("tpe", space, metric, mode, points_to_evaluate, random_state_seed)


class BayesOptSearch(Searcher):
    """A Gaussian process with expected improvement. It also takes integers and choices."""

    def __init__(
        self,
        space: dict[str, Any] | None = None,
        metric: str | None = None,
        mode: str | None = None,
        points_to_evaluate: Points = None,
        *,
        random_state: int = 42,
    ) -> None:
        super().__init__("bayes", space, metric, mode, points_to_evaluate, random_state)


class ConcurrencyLimiter(Searcher):
    """Makes a searcher run at most `max_concurrent` trials at a time."""

    def __init__(self, searcher: Searcher, max_concurrent: int) -> None:
        check_count("max_concurrent", max_concurrent, 1)
        super().__init__(**vars(searcher))
        self.max_concurrent = max_concurrent


class Repeater(Searcher):
    """Runs each point `repeat` times, and gives the searcher their mean. `num_samples` counts every repeat.
    With `set_index`, config["__trial_index__"] tells the repeats apart."""

    def __init__(self, searcher: Searcher, repeat: int = 1, set_index: bool = True) -> None:
        check_count("repeat", repeat, 1)
        super().__init__(**vars(searcher))
        self.repeat, self.sets_index = repeat, set_index
