"""Early stopping and population-based training. These classes only hold settings for the sweep's controller.

`time_attr` names the reported value that counts the steps. It is rounded down to an integer."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Mapping
from typing import Any

from .._runs import refuse

__all__ = [
    "ASHAScheduler",
    "AsyncHyperBandScheduler",
    "FIFOScheduler",
    "HyperBandScheduler",
    "MedianStoppingRule",
    "PopulationBasedTraining",
    "TrialScheduler",
]
__path__: list[str] = []  # troupe.ray adds Ray's submodules.


def _factor(reduction_factor: float) -> int:
    if reduction_factor < 2 or reduction_factor != int(reduction_factor):
        raise ValueError(f"reduction_factor must be an integer >= 2, got {reduction_factor!r}")
    return int(reduction_factor)


@dataclasses.dataclass
class TrialScheduler:
    """Runs each trial to its end."""

    time_attr: str = "training_iteration"
    metric: str | None = None
    mode: str | None = None

    def __init_subclass__(cls) -> None:
        if cls.__module__ != __name__:
            raise TypeError(
                f"Troupe cannot run the scheduler {cls.__name__}, because its controller has only those of {__name__}"
            )

    def settings(self) -> dict[str, Any]:
        """Returns the keys under `troupe` of a sweep file."""
        return {}


@dataclasses.dataclass
class AsyncHyperBandScheduler(TrialScheduler):
    """Asynchronous successive halving (ASHA), which stops bad trials early.

    With grace_period=1 and reduction_factor=4, the best quarter of the trials continues after step 1, a quarter of those after step 4,
    and so on up to `max_t`."""

    max_t: int = 100
    grace_period: int = 1
    reduction_factor: float = 4
    brackets: int = 1
    stop_last_trials: bool = True

    def settings(self) -> dict[str, Any]:
        refuse(self, "brackets stop_last_trials")
        return {
            "stopping": {
                "type": "asha",
                "min": math.ceil(self.grace_period),
                "max": math.ceil(self.max_t),
                "eta": _factor(self.reduction_factor),
            }
        }


@dataclasses.dataclass
class HyperBandScheduler(TrialScheduler):
    """Pauses trials, and resumes the best ones from their checkpoints."""

    max_t: int = 81
    reduction_factor: float = 3
    stop_last_trials: bool = True

    def settings(self) -> dict[str, Any]:
        refuse(self, "stop_last_trials")
        return {
            "stopping": {
                "type": "hyperband",
                "max": math.ceil(self.max_t),
                "eta": _factor(self.reduction_factor),
            }
        }


@dataclasses.dataclass
class MedianStoppingRule(TrialScheduler):
    """Stops a trial whose best value is worse than the median of the complete trials at the same `time_attr`."""

    time_attr: str = "time_total_s"
    grace_period: float = 60
    min_samples_required: int = 3
    min_time_slice: int = 0
    hard_stop: bool = True

    def settings(self) -> dict[str, Any]:
        refuse(self, "min_time_slice hard_stop")
        return {
            "stopping": {
                "type": "median",
                "min": math.ceil(self.grace_period) + 1,
                "min_trials": self.min_samples_required,
            }
        }


@dataclasses.dataclass
class PopulationBasedTraining(TrialScheduler):
    """After each interval, the worst trials continue from the checkpoints of the best, with changed parameters.
    The trials always wait for each other, so `synch` has no effect."""

    time_attr: str = "time_total_s"
    perturbation_interval: float = 60
    burn_in_period: float = 0
    hyperparam_mutations: Mapping[str, Any] | None = None
    quantile_fraction: float = 0.25
    resample_probability: float = 0.25
    perturbation_factors: tuple[float, float] = (1.2, 0.8)
    custom_explore_fn: None = None
    log_config: bool = True
    require_attrs: bool = True
    synch: bool = False

    def settings(self) -> dict[str, Any]:
        refuse(self, "burn_in_period perturbation_factors custom_explore_fn")
        if not self.hyperparam_mutations:
            raise ValueError(
                "PopulationBasedTraining requires hyperparam_mutations, the parameters that it may change"
            )
        shares = {
            "quantile_fraction": self.quantile_fraction,
            "resample_probability": self.resample_probability,
        }
        return {"pbt": {"perturbation_interval": math.ceil(self.perturbation_interval), **shares}}


ASHAScheduler = AsyncHyperBandScheduler
FIFOScheduler = TrialScheduler
BY_NAME = {
    "fifo": FIFOScheduler,
    "asha": ASHAScheduler,
    "async_hyperband": ASHAScheduler,
    "hyperband": HyperBandScheduler,
    "median_stopping_rule": MedianStoppingRule,
}
