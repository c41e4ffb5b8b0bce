#!/usr/bin/env python3
"""Compares Troupe's search algorithms with Optuna's on nine functions, with 100 trials and 20 seeds each. Prints the
medians of the best values, and the p-value of a one-sided rank test over all functions. Exits with status 1 if an
algorithm is significantly worse (p < 0.01). Requires Debian's python3-optuna and python3-cmaes.

    compare.py PROGRAM [--reference FILE] [--seeds 20] [--trials 100]

PROGRAM is built from compare.cpp, which has the same functions. FILE caches Optuna's results for later runs."""

import argparse
import concurrent.futures
import json
import math
import pathlib
import statistics
import subprocess
import sys
import warnings
from collections.abc import Callable, Sequence

Function = Callable[[Sequence[float]], float]
Results = dict[str, dict[str, list[float]]]  # searcher, function: the best of each seed


def branin(x: Sequence[float]) -> float:
    a = x[1] - 5.1 / (4 * math.pi**2) * x[0] ** 2 + 5 / math.pi * x[0] - 6
    return a * a + 10 * (1 - 1 / (8 * math.pi)) * math.cos(x[0]) + 10


def hartmann(a: list[list[float]], p: list[list[int]]) -> Function:
    def value(x: Sequence[float]) -> float:
        sums = [sum(a * (v - q * 1e-4) ** 2 for a, v, q in zip(row, x, at)) for row, at in zip(a, p)]
        return -sum(weight * math.exp(-one) for weight, one in zip((1, 1.2, 3, 3.2), sums))

    return value


A3: list[list[float]] = [[3, 10, 30], [0.1, 10, 35], [3, 10, 30], [0.1, 10, 35]]
P3 = [[3689, 1170, 2673], [4699, 4387, 7470], [1091, 8732, 5547], [381, 5743, 8828]]
A6 = [[10, 3, 17, 3.5, 1.7, 8], [0.05, 10, 17, 0.1, 8, 14], [3, 3.5, 1.7, 10, 17, 8], [17, 8, 0.05, 10, 0.1, 14]]
P6 = [
    [1312, 1696, 5569, 124, 8283, 5886],
    [2329, 4135, 8307, 3736, 1004, 9991],
    [2348, 1451, 3522, 2883, 3047, 6650],
    [4047, 8828, 8732, 5743, 1091, 381],
]


def rosenbrock(x: Sequence[float]) -> float:
    return sum(100 * (b - a * a) ** 2 + (1 - a) ** 2 for a, b in zip(x, x[1:]))


def ackley(x: Sequence[float]) -> float:
    root = math.sqrt(sum(v * v for v in x) / len(x))
    return 20 + math.e - 20 * math.exp(-0.2 * root) - math.exp(sum(math.cos(2 * math.pi * v) for v in x) / len(x))


def camel(x: Sequence[float]) -> float:
    a, b = x[0] ** 2, x[1] ** 2
    return (4 - 2.1 * a + a * a / 3) * a + x[0] * x[1] + (4 * b - 4) * b


def styblinski(x: Sequence[float]) -> float:
    return sum(v**4 - 16 * v * v + 5 * v for v in x) / 2


def rastrigin(x: Sequence[float]) -> float:
    return sum(10 + v * v - 10 * math.cos(2 * math.pi * v) for v in x)


def levy(x: Sequence[float]) -> float:
    w = [1 + (v - 1) / 4 for v in x]
    inner = sum((v - 1) ** 2 * (1 + 10 * math.sin(math.pi * v + 1) ** 2) for v in w[:-1])
    return math.sin(math.pi * w[0]) ** 2 + inner + (w[-1] - 1) ** 2 * (1 + math.sin(2 * math.pi * w[-1]) ** 2)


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
    import optuna  # Optuna is not needed if the cache file has all results.

    optuna.logging.set_verbosity(optuna.logging.ERROR)
    warnings.simplefilter("ignore")
    make = {"tpe": optuna.samplers.TPESampler, "cma_es": optuna.samplers.CmaEsSampler}[searcher]
    function, box = FUNCTIONS[name]
    best = []
    for seed in range(seeds):
        study = optuna.create_study(sampler=make(seed=seed))
        study.optimize(
            lambda trial: function([trial.suggest_float(f"x{i}", *side) for i, side in enumerate(box)]), n_trials=trials
        )
        best.append(study.best_value)
    return best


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
            print(f"Optuna's {searcher} on {name}: {statistics.median(done.result()):.4g}", file=sys.stderr, flush=True)
            if file:
                file.write_text(json.dumps(found))
    return found


def run_troupe(program: str, seeds: int, trials: int) -> Results:
    found: Results = {name: {} for name in COUNTERPARTS}
    lines = subprocess.run([program, str(seeds), str(trials)], capture_output=True, text=True, check=True).stdout
    for line in lines.splitlines():
        searcher, name, value = line.split()
        found[searcher].setdefault(name, []).append(float(value))
    return found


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
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help="binary built from compare.cpp")
    parser.add_argument("--reference", type=pathlib.Path, help="cache file for Optuna's results (default: none)")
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
