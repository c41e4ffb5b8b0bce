#!/usr/bin/env python3
"""Compares Troupe's search algorithms with Optuna's on nine functions, with 100 trials and 20 seeds each. Prints the
medians of the best values, and the p-value of a one-sided rank test over all functions. Exits with status 1 if an
algorithm is significantly worse (p < 0.01). Requires Debian's python3-optuna and python3-cmaes.

    compare.py PROGRAM [--reference FILE] [--seeds 20] [--trials 100]

PROGRAM is built from ask_and_tell.cpp. FILE caches Optuna's results for later runs."""

import argparse
import concurrent.futures
import json
import math
import pathlib
import statistics
import sys

from functions import (
    A3,
    A6,
    P3,
    P6,
    Function,
    ackley,
    branin,
    camel,
    hartmann,
    levy,
    rastrigin,
    rosenbrock,
    styblinski,
)
from problems import in_box
from studies import OptunaStudy, TroupeStudy, search

Results = dict[str, dict[str, list[float]]]  # searcher, function: the best of each seed

# Each function has its bounds. Those of Ackley and Rastrigin are shifted, so that the optimum is not at the center, where
# searchers start.
FUNCTIONS: dict[str, tuple[Function, list[tuple[float, float]]]] = {
    "branin": (branin, [(-5, 10), (0, 15)]),
    "hartmann3": (hartmann(A3, P3), [(0, 1)] * 3),
    "hartmann6": (hartmann(A6, P6), [(0, 1)] * 6),
    "rosenbrock4": (rosenbrock, [(-5, 10)] * 4),
    "ackley5": (ackley, [(-25, 40)] * 5),
    "camel": (camel, [(-3, 3), (-2, 2)]),
    "styblinski4": (styblinski, [(-5, 5)] * 4),
    "rastrigin4": (rastrigin, [(-3.5, 6.5)] * 4),
    "levy4": (levy, [(-10, 10)] * 4),
}
COUNTERPARTS = {"tpe": "tpe", "bayes": "tpe", "cma_es": "cma_es"}


def run_optuna(searcher: str, name: str, seeds: int, trials: int) -> list[float]:
    sampler = {"tpe": "TPESampler", "cma_es": "CmaEsSampler"}[searcher]
    problem = in_box(*FUNCTIONS[name])
    return [search(OptunaStudy(sampler, problem, seed), problem, seed, trials) for seed in range(seeds)]


def reference(file: pathlib.Path | None, seeds: int, trials: int) -> Results:
    """Returns Optuna's results. Those that the cache file lacks are computed on all CPUs."""
    found: Results = json.loads(file.read_text()) if file and file.exists() else {}
    with concurrent.futures.ProcessPoolExecutor() as pool:
        futures = {
            pool.submit(run_optuna, searcher, name, seeds, trials): (searcher, name)
            for name in FUNCTIONS
            for searcher in sorted(set(COUNTERPARTS.values()))
            if name not in found.get(searcher, {})
        }
        for done in concurrent.futures.as_completed(futures):
            searcher, name = futures[done]
            found.setdefault(searcher, {})[name] = done.result()
            print(
                f"Optuna's {searcher} on {name}: {statistics.median(done.result()):.4g}",
                file=sys.stderr,
                flush=True,
            )
            if file:
                file.write_text(json.dumps(found))
    return found


def run_troupe(program: str, seeds: int, trials: int) -> Results:
    def run(searcher: str, name: str) -> list[float]:
        problem = in_box(*FUNCTIONS[name])
        return [
            search(TroupeStudy(program, searcher.replace("_", "-"), problem, seed), problem, seed, trials)
            for seed in range(seeds)
        ]

    return {searcher: {name: run(searcher, name) for name in FUNCTIONS} for searcher in COUNTERPARTS}


def beats(ours: list[float], theirs: list[float]) -> float:
    """Returns the Mann-Whitney statistic: the number of pairs won, where a tie counts as one half."""
    return sum((a < b) + (a == b) / 2 for a in ours for b in theirs)


def worse_by_chance(ours: dict[str, list[float]], theirs: dict[str, list[float]]) -> float:
    """Returns the one-sided p-value of a rank test whose strata are the functions (van Elteren, 1960)."""
    excess = variance = 0.0
    for name, values in ours.items():
        n, m = len(values), len(theirs[name])
        excess += beats(values, theirs[name]) - n * m / 2
        variance += n * m * (n + m + 1) / 12
    return 0.5 * math.erfc(-excess / math.sqrt(2 * variance))


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("program", help="binary built from ask_and_tell.cpp")
    parser.add_argument(
        "--reference", type=pathlib.Path, help="cache file for Optuna's results (default: none)"
    )
    parser.add_argument("--seeds", type=int, default=20, help="number of seeds per function (default: 20)")
    parser.add_argument("--trials", type=int, default=100, help="number of trials per seed (default: 100)")
    options = parser.parse_args()
    theirs = reference(options.reference, options.seeds, options.trials)
    ours = run_troupe(options.program, options.seeds, options.trials)
    bad = False
    for searcher, counterpart in COUNTERPARTS.items():
        print(f"\n{searcher:12}{'Troupe':>12}{'Optuna':>12}  pairs won   (Optuna's {counterpart})")
        for name, values in ours[searcher].items():
            other = theirs[counterpart][name]
            share = beats(values, other) / len(values) / len(other)
            print(f"{name:12}{statistics.median(values):12.4g}{statistics.median(other):12.4g}{share:11.0%}")
        chance = worse_by_chance(ours[searcher], theirs[counterpart])
        bad |= chance < 0.01
        print(f"overall: {'WORSE' if chance < 0.01 else 'not worse'}, p = {chance:.3g}")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
