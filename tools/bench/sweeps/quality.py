"""Compares `bayes` with Optuna's GPSampler and TPESampler. tools/bench/sweep_quality starts this script.

Each figure is the median distance of the best of 60 trials from the optimum. Optuna's results are computed once and
cached. Its GPSampler is slow, so TROUPE_BENCH_GP_SEEDS can give it fewer seeds than the others."""

import argparse
import importlib.metadata
import json
import os
import statistics
import sys
from pathlib import Path

from problems import PROBLEMS
from script_main import machine
from studies import OptunaStudy, TroupeStudy, search

TRIALS = 60
CACHE_VERSION = 1  # Increase it after a change of a problem or of the simulation.
SMALLEST_DISTANCE = 1e-6  # Closer results count as equal, so that a ratio of rounding errors decides nothing.
SCENARIOS = {
    "sequential": (1, False),
    "parallel": (8, False),
    "failing": (1, True),
}  # The workers, and whether trials fail.
CELLS = [(scenario, name) for scenario in SCENARIOS for name in PROBLEMS]
Results = dict[tuple[str, str], list[float]]  # The loss of each seed, by scenario and problem.


def run_optuna(sampler: str, seeds: int, cache: Path) -> Results:
    directory = cache / f"{CACHE_VERSION}-{sampler}-{importlib.metadata.version('optuna')}"
    directory.mkdir(parents=True, exist_ok=True)
    results: Results = {cell: [] for cell in CELLS}
    for seed in range(seeds):
        for scenario, name in CELLS:
            file = directory / f"{scenario}-{name}-{seed}"
            if not file.exists():
                print(f"{sampler}: {scenario} {name}, seed {seed}", file=sys.stderr, flush=True)
                loss = search(
                    OptunaStudy(sampler, PROBLEMS[name], seed),
                    PROBLEMS[name],
                    seed,
                    TRIALS,
                    *SCENARIOS[scenario],
                )
                file.with_suffix(".new").write_text(repr(loss))
                file.with_suffix(".new").replace(file)
            results[scenario, name].append(float(file.read_text()))
    return results


def run_troupe(program: str, seeds: int) -> Results:
    def run(scenario: str, name: str, seed: int) -> float:
        return search(
            TroupeStudy(program, "bayes", PROBLEMS[name], seed),
            PROBLEMS[name],
            seed,
            TRIALS,
            *SCENARIOS[scenario],
        )

    return {cell: [run(*cell, seed) for seed in range(seeds)] for cell in CELLS}


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("case", choices=["sweep_quality"])
    parser.add_argument("--program", required=True, help="binary built from ask_and_tell.cpp")
    parser.add_argument("--cache", required=True, type=Path, help="directory for Optuna's results")
    parser.add_argument("--runs", type=int, default=20, help="number of seeds (default: 20)")
    parser.add_argument("--json", action="store_true", help="print one JSON object per scenario")
    options = parser.parse_args()
    gp_seeds = int(os.environ.get("TROUPE_BENCH_GP_SEEDS", options.runs))
    results = {
        "gp": run_optuna("GPSampler", gp_seeds, options.cache),
        "tpe": run_optuna("TPESampler", options.runs, options.cache),
        "bayes": run_troupe(options.program, options.runs),
    }
    for scenario in SCENARIOS:
        rows = {}
        for name, problem in PROBLEMS.items():
            row = {
                who: max(statistics.median(found[scenario, name]) - problem.optimum, SMALLEST_DISTANCE)
                for who, found in results.items()
            }
            rows[name] = {**row, "ratio": row["bayes"] / min(row["gp"], row["tpe"])}
        ratios = [row["ratio"] for row in rows.values()]
        mean = statistics.geometric_mean(ratios)
        if options.json:
            result = {
                "case": f"sweep_quality_{scenario}",
                "value": mean,
                "unit": "",
                "worst": max(ratios),
                "problems": rows,
            }
            print(json.dumps({**result, "seeds": options.runs, "gp_seeds": gp_seeds, "machine": machine()}))
            continue
        print(f"{scenario:<12}{'Optuna GP':>12}{'Optuna TPE':>12}{'bayes':>12}{'ratio':>12}")
        for name, row in rows.items():
            print(f"{name:<12}" + "".join(f"{value:12.3g}" for value in row.values()))
        print(
            f"geometric mean {mean:.3g}, worst {max(ratios):.3g}; {options.runs} seeds, {gp_seeds} for Optuna GP\n"
        )


if __name__ == "__main__":
    main()
