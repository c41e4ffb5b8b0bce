"""The command line and the output of the benchmarks that are scripts."""

import argparse
import dataclasses
import json
import os
import platform
import re
import statistics
import subprocess
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from jobs_slurm import BenchmarkError


def machine() -> str:
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    return f"{os.cpu_count()} cores, {model[1] if model else 'unknown CPU'}, Linux {platform.release()}"


def report(name: str, unit: str, values: list[float], floors: list[float], as_json: bool) -> str:
    value = statistics.median(values)
    floor = statistics.median(floors) if floors else None
    ratio = value / floor if floor else None
    if as_json:
        result = {
            "case": name,
            "value": value,
            "unit": unit,
            "floor": floor,
            "ratio": ratio,
            "runs": values,
            "machine": machine(),
        }
        return json.dumps(result, sort_keys=True, separators=(",", ":"))
    return f"{name:<20} {value:12.4g} {unit:<4}" + (
        f"  floor {floor:10.4g}  ratio {ratio:8.4g}" if floor else ""
    )


def main(
    description: str,
    cases: Mapping[str, Any],
    run_case: Callable[[str, int, str], tuple[list[float], list[float]]],
) -> None:
    """Each case has a unit, a description and a number of runs. `run_case` returns the values and the floors."""
    parser = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("cases", nargs="*", metavar="CASE", help="benchmark cases to run")
    parser.add_argument("--list", action="store_true", help="list the available cases")
    parser.add_argument("--json", action="store_true", help="print one JSON object per case")
    parser.add_argument(
        "--runs", type=int, help="number of runs per case; the median is reported (default: 5 for most cases)"
    )
    parser.add_argument(
        "--troupe",
        type=Path,
        default=Path(__file__).with_name("troupe"),
        help="the troupe command (default: the one beside this script)",
    )
    arguments = parser.parse_args()
    if arguments.list:
        for name, case in cases.items():
            print(f"{name:<20} {case.unit:<4} {case.description}")
        return
    if not arguments.cases or not set(arguments.cases) <= set(cases):
        parser.error(f'CASE: expected one or more of {", ".join(cases)}, got "{" ".join(arguments.cases)}"')
    if arguments.runs is not None and arguments.runs < 1:
        parser.error(f"--runs: expected at least 1, got {arguments.runs}")
    try:
        for name in arguments.cases:
            values, floors = run_case(
                name, arguments.runs or cases[name].runs, str(arguments.troupe.resolve())
            )
            print(report(name, cases[name].unit, values, floors, arguments.json), flush=True)
    except (BenchmarkError, OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"troupe bench: {str(error)[-3000:]}")


@dataclasses.dataclass
class PairedCase:
    """`measure` takes the troupe command, and returns the value and the floor of one run."""

    unit: str
    description: str
    measure: Callable[[str], tuple[float, float]]
    runs: int = 1


def main_of_pairs(description: str, cases: Mapping[str, PairedCase]) -> None:
    def run_case(name: str, runs: int, troupe: str) -> tuple[list[float], list[float]]:
        results = [cases[name].measure(troupe) for _ in range(runs)]
        return [value for value, _ in results], [floor for _, floor in results]

    main(description, cases, run_case)
