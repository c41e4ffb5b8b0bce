"""Keeps copies of the models that transformers saves, and keeps concurrent trials out of each other's `output_dir`."""

from __future__ import annotations

import os
from typing import Any

from . import locks, results, saved_models, trial
from .patching import argument, wrap

# The state for resuming training is several times as large as the model.
_NOT_PART_OF_MODEL = ("checkpoint-", "global_step", "optimizer", "rng_state", "runs", "scaler", "scheduler", "trainer_state")
_checkpoints: dict[str, list[str]] = {}  # The checkpoints that have a copy, for each output directory.


def _is_part_of_model(name: str) -> bool:
    return not name.startswith(_NOT_PART_OF_MODEL)


def _claim_output_directory(arguments: Any) -> None:
    """A Trainer deletes and reloads the checkpoints that it finds in its directory, including those of another trial."""
    with results.notice_on_error("cannot check whether another trial uses the same output_dir"):
        directory = getattr(arguments, "output_dir", None)
        shared = saved_models.shared_path(directory)
        if shared is None or locks.claim(shared):
            return
        arguments.output_dir = saved_models.copy_path(directory)
        results.notice(
            f"several running trials have the output_dir {directory}, so all but one of them use a directory in their "
            "own $TROUPE_TRIAL_DIR instead"
        )


def _finish_arguments(original: Any, arguments: Any, *args: Any, **kwargs: Any) -> None:
    original(arguments, *args, **kwargs)
    _claim_output_directory(arguments)


def _create_trainer(original: Any, *args: Any, **kwargs: Any) -> None:
    _claim_output_directory(argument(args, kwargs, 2, "args"))  # The script may have changed output_dir.
    original(*args, **kwargs)


def _train(original: Any, trainer: Any, *args: Any, **kwargs: Any) -> Any:
    with results.notice_on_error("cannot check the checkpoint that the Trainer resumes from"):
        checkpoint = argument(args, kwargs, 0, "resume_from_checkpoint")
        shared = saved_models.shared_path(trainer.args.output_dir)
        source = shared if checkpoint is True else os.path.dirname(saved_models.shared_path(checkpoint) or "")
        if shared is not None and source == shared:
            results.notice(
                f"a trial resumes from a checkpoint in {trainer.args.output_dir}, which another trial may have written; "
                "set output_dir to $TROUPE_TRIAL_DIR"
            )
    return original(trainer, *args, **kwargs)


def _save_model(original: Any, trainer: Any, *args: Any, **kwargs: Any) -> Any:
    directory = argument(args, kwargs, 0, "output_dir") or trainer.args.output_dir
    with saved_models.saving(directory, trainer.args.should_save, _is_part_of_model):
        return original(trainer, *args, **kwargs)


def _save_checkpoint(original: Any, trainer: Any, *args: Any, **kwargs: Any) -> Any:
    newest = os.path.join(trainer.args.output_dir, f"checkpoint-{trainer.state.global_step}")
    with saved_models.saving(newest, trainer.args.should_save, _is_part_of_model):
        result = original(trainer, *args, **kwargs)
    if saved_models.has_copy(newest):
        copied = _checkpoints.setdefault(trainer.args.output_dir, [])
        for older in [path for path in copied if path not in (newest, trainer.state.best_model_checkpoint)]:
            saved_models.remove_copy(older)
            copied.remove(older)
        copied.append(newest)
    return result


def _save_pretrained(original: Any, *args: Any, **kwargs: Any) -> Any:
    with saved_models.saving(argument(args, kwargs, 1, "save_directory"), trial.rank() == 0, _is_part_of_model):
        return original(*args, **kwargs)


def observe_arguments(module: Any) -> None:
    wrap(module.TrainingArguments, "__post_init__", _finish_arguments)


def observe_trainer(module: Any) -> None:
    wrap(module.Trainer, "__init__", _create_trainer)
    wrap(module.Trainer, "train", _train)
    wrap(module.Trainer, "save_model", _save_model)
    wrap(module.Trainer, "_save_checkpoint", _save_checkpoint)


def observe_save_pretrained(module: Any) -> None:
    """Covers the base classes of models, configurations, tokenizers and processors, whose names vary by release."""
    classes = {value for value in vars(module).values() if isinstance(value, type)}
    for owner in classes:
        if owner.__module__ == module.__name__ and "save_pretrained" in vars(owner):
            wrap(owner, "save_pretrained", _save_pretrained)
