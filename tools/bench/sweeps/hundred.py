"""Prints the seconds that Optuna takes for 100 trivial TPE trials. The optional argument is the path of its journal file."""

import sys
import time

import optuna


def trial(one: optuna.Trial) -> float:
    return one.suggest_float("x", 0, 1) + one.suggest_float("y", 0, 1)


def main() -> None:
    optuna.logging.set_verbosity(optuna.logging.ERROR)
    storage = None
    if len(sys.argv) > 1:
        storage = optuna.storages.JournalStorage(optuna.storages.JournalFileStorage(sys.argv[1]))
    begun = time.perf_counter()
    optuna.create_study(storage=storage).optimize(trial, n_trials=100)
    print(time.perf_counter() - begun)


if __name__ == "__main__":
    main()
