"""Passes the trial's parameters to the real `wandb` package as W&B's agent does, and observes what a run logs."""

from __future__ import annotations

import functools
import importlib
import inspect
import os
import sys
from typing import Any

from . import results, trial, wandb_reports
from .patching import argument, wrap

# The sweep keeps the trial's output, and an offline run needs no description of the machine.
_OFFLINE_DEFAULTS = {
    "WANDB_CONSOLE": "off",
    "WANDB_DISABLE_GIT": "true",
    "WANDB_ERROR_REPORTING": "false",
    "WANDB__DISABLE_META": "true",
    "WANDB__DISABLE_STATS": "true",
    "WANDB_NAME": trial.RUN_NAME,  # Without a server, `run.name` would be None.
}


@functools.lru_cache(maxsize=None)
def _parameter_file() -> str:
    yaml = importlib.import_module("yaml")  # A dependency of wandb.
    path = os.path.join(trial.private_directory(), "wandb-parameters.yaml")
    entries: dict[str, Any] = {name: {"value": value} for name, value in trial.wandb_config().items()}
    partial = f"{path}.{os.urandom(8).hex()}"
    with open(partial, "w", encoding="ascii") as file:
        yaml.safe_dump({"wandb_version": 1, **entries}, file, sort_keys=False)
    os.replace(partial, path)
    return path


def _set_environment() -> None:
    os.environ["WANDB_SWEEP_PARAM_PATH"] = _parameter_file()
    if trial.uses_own_wandb():
        return
    os.environ["WANDB_MODE"] = "offline"
    os.environ["WANDB_SWEEP_ID"] = trial.SWEEP_ID
    os.environ["WANDB_DIR"] = trial.private_directory()
    os.environ["WANDB_DATA_DIR"] = os.path.join(trial.private_directory(), "wandb")
    for name, value in _OFFLINE_DEFAULTS.items():
        os.environ.setdefault(name, value)


def _init(original: Any, *args: Any, **kwargs: Any) -> Any:
    _set_environment()  # Cross-validation scripts commonly clear W&B's variables between folds.
    call = inspect.signature(original).bind(*args, **kwargs)
    if not trial.uses_own_wandb():
        # This includes disabled runs, which neither lock the sweep's values nor merge nested defaults.
        call.arguments["mode"] = "offline"
        call.arguments["dir"] = trial.private_directory()
        if project := call.arguments.pop(
            "project", None
        ):  # In a sweep, W&B takes the project from the environment.
            os.environ.setdefault("WANDB_PROJECT", project)
    run: Any = wandb_reports.start(
        functools.partial(original, *call.args, **call.kwargs), call.arguments.get("id")
    )
    with results.notice_on_error("cannot connect a disabled W&B run to the sweep"):
        if run.disabled:
            _observe_disabled_run(run, call.arguments.get("config"))
    return run


def _observe_disabled_run(run: Any, defaults: Any) -> None:
    """A disabled run has a `log` and a `summary` of its own."""
    from .stand_in.summary import Summary

    wandb: Any = sys.modules["wandb"]
    summary = Summary()
    run.summary = wandb.summary = summary
    run.log = wandb.log = summary._log
    run.config.update(wandb.helper.parse_config(defaults or {}), allow_val_change=True)
    run.config.merge_locked(trial.wandb_config(), user="sweep", _allow_val_change=True)


def _log(original: Any, *args: Any, **kwargs: Any) -> Any:
    result = original(*args, **kwargs)
    wandb_reports.logged(argument(args, kwargs, 1, "data"), argument(args, kwargs, 2, "step"), args[0])
    return result


def _finish(original: Any, *args: Any, **kwargs: Any) -> Any:
    wandb_reports.finished(argument(args, kwargs, 1, "exit_code"))
    return original(*args, **kwargs)


def _define_metric(original: Any, *args: Any, **kwargs: Any) -> Any:
    wandb_reports.metric_defined(argument(args, kwargs, 1, "name"), argument(args, kwargs, 5, "summary"))
    return original(*args, **kwargs)


def _update_summary(original: Any, summary: Any, record: Any) -> Any:
    result = original(summary, record)
    wandb_reports.summarized({".".join(map(str, item.key)): item.value for item in record.update})
    return result


def _redirect_run_directory(run_class: Any) -> None:
    """Scripts save their models in `run.dir`, so they get the trial's directory. W&B's own files stay out of it."""
    original = run_class.dir.fget

    def directory(run: Any) -> Any:
        caller = sys._getframe(1).f_globals.get("__name__", "")
        return original(run) if caller.partition(".")[0] == "wandb" else trial.DIRECTORY

    run_class.dir = property(directory)


def _login(*_args: Any, **_kwargs: Any) -> bool:
    return True


def prepare(_wandb: Any) -> None:
    _set_environment()


def observe(wandb: Any) -> None:
    run_class = wandb.sdk.wandb_run.Run
    wrap(wandb, "init", _init)
    wrap(run_class, "log", _log)
    wrap(run_class, "finish", _finish)
    wrap(run_class, "define_metric", _define_metric)
    wrap(wandb.sdk.wandb_summary.Summary, "_update", _update_summary)
    wandb.sweep = wandb_reports.sweep
    wandb.agent = wandb_reports.agent
    if not trial.uses_own_wandb():
        wandb.login = _login
        _redirect_run_directory(run_class)
