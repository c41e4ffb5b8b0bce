"""Runs a search of Troupe or Optuna on a problem, through ask and tell, with simulated parallel trials."""

import heapq
import json
import math
import random
import subprocess
import warnings
from collections.abc import Mapping
from typing import Any, Protocol

from problems import Losses, Problem, Values, hypervolume


class Study(Protocol):
    def ask(self) -> tuple[int, Values] | None:
        """Returns the number and the parameters of a trial, or None if no trial can start now."""

    def tell(self, number: int, losses: Losses | None) -> None:
        """None means that the trial failed."""

    def close(self) -> None: ...


class TroupeStudy:
    """`program` is built from ask_and_tell.cpp."""

    def __init__(self, program: str, searcher: str, problem: Problem, seed: int) -> None:
        metrics = [{"name": f"loss{i}"} for i in range(problem.objectives)]
        sweep = {
            "metrics": metrics,
            "parameters": problem.parameters,
            "troupe": {"searcher": searcher, "seed": seed},
        }
        self._process = subprocess.Popen(
            [program, json.dumps(sweep)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def ask(self) -> tuple[int, Values] | None:
        print("0", file=self._process.stdin, flush=True)
        assert self._process.stdout is not None
        number, values = json.loads(self._process.stdout.readline())
        return (number, values) if number else None

    def tell(self, number: int, losses: Losses | None) -> None:
        print(number, *(losses or ()), file=self._process.stdin, flush=True)

    def close(self) -> None:
        self._process.communicate(timeout=60)


class OptunaStudy:
    """The sampler has its default settings."""

    def __init__(self, sampler: str, problem: Problem, seed: int) -> None:
        import optuna  # Optuna is not needed if all of its results are cached.

        optuna.logging.set_verbosity(optuna.logging.ERROR)
        warnings.simplefilter("ignore")
        self._optuna: Any = optuna
        self._study = optuna.create_study(
            sampler=getattr(optuna.samplers, sampler)(seed=seed), directions=["minimize"] * problem.objectives
        )
        self._parameters = problem.parameters

    @staticmethod
    def _suggest(trial: Any, name: str, given: Mapping[str, Any]) -> Any:
        """Troupe knows that listed numbers are ordered, so Optuna gets their index as an integer."""
        if values := given.get("values"):
            return (
                trial.suggest_categorical(name, values)
                if isinstance(values[0], str)
                else values[trial.suggest_int(name, 0, len(values) - 1)]
            )
        if given["distribution"] == "int_uniform":
            return trial.suggest_int(name, given["min"], given["max"])
        return trial.suggest_float(name, given["min"], given["max"], log=given["distribution"] != "uniform")

    def ask(self) -> tuple[int, Values] | None:
        trial = self._study.ask()
        values: dict[str, Any] = {}
        for name, given in self._parameters.items():
            if all(values.get(parent) == value for parent, value in given.get("when", {}).items()):
                values[name] = self._suggest(trial, name, given)
        return trial.number, values

    def tell(self, number: int, losses: Losses | None) -> None:
        self._study.tell(
            number, losses and list(losses), None if losses else self._optuna.trial.TrialState.FAIL
        )

    def close(self) -> None:
        pass


def search(
    study: Study, problem: Problem, seed: int, trials: int, workers: int = 1, has_failures: bool = False
) -> float:
    """Returns the true loss of the trial that reported the lowest, or the negative hypervolume of two objectives."""
    generator = random.Random(seed)
    running: list[tuple[float, int, Values]] = []
    results: list[tuple[Losses, Losses]] = []  # The reported and the true losses.
    now = 0.0
    while True:
        while trials > 0 and len(running) < workers and (trial := study.ask()):
            trials -= 1
            heapq.heappush(running, (now + generator.uniform(0.5, 1.5), *trial))
        if not running:
            break
        now, number, values = heapq.heappop(running)
        if has_failures and problem.fails(values):
            study.tell(number, None)
            continue
        losses = problem.evaluate(values)
        results.append((tuple(loss + generator.gauss(0, problem.noise) for loss in losses), losses))
        study.tell(number, results[-1][0])
    study.close()
    if problem.objectives > 1:
        return -hypervolume([losses for _, losses in results])
    return min(results)[1][0] if results else math.inf
