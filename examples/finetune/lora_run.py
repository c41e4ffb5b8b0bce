"""The parts that dpo.py and qlora.py share: their options, the ranks, and the export of the result."""

import argparse
import os
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import peft
import torch
import transformers

from troupe import train

Options = dict[str, Any]


def absolute(path: str) -> str:
    """The ranks may have another working directory."""
    return os.path.abspath(path)


def make_parser(description: str | None, lr: float) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        description=description, formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument(
        "model",
        help="directory, or name on the Hugging Face Hub",
        type=lambda name: absolute(name) if os.path.isdir(name) else name,
    )
    parser.add_argument("data", help="JSON Lines file", type=absolute)
    parser.add_argument(
        "output", help="directory for run/, with the checkpoints, and for model/", type=absolute
    )
    parser.add_argument("--steps", type=int, default=40, help="training steps")
    parser.add_argument("--lr", type=float, default=lr, help="peak learning rate")
    parser.add_argument("--batch-size", type=int, default=8, help="records of each rank in a step")
    parser.add_argument("--ranks", type=int, default=1, help="number of ranks")
    parser.add_argument("--gpus", type=int, choices=(0, 1), default=0, help="GPUs of each rank")
    return parser


def trainer_settings(options: Options) -> Options:
    """Returns the arguments of TRL's configuration. ReportCallback copies each checkpoint from `output_dir` to the run."""
    return {
        "output_dir": tempfile.mkdtemp(),
        "max_steps": options["steps"],
        "learning_rate": options["lr"],
        "per_device_train_batch_size": options["batch_size"],
        "save_steps": 10,
        "save_total_limit": 1,
        "logging_steps": 1,
        "report_to": [],
        "disable_tqdm": True,
        "use_cpu": not options["gpus"],
        "bf16": bool(options["gpus"]),
        "gradient_checkpointing": bool(options["gpus"]),
    }


def dtype_of(options: Options) -> Any:
    return torch.bfloat16 if options["gpus"] else torch.float32


def fit_and_export(loop: Callable[[Options], None], options: Options) -> None:
    """Runs the loop, or resumes it, and merges its last adapter into the unquantized base model, which any engine can serve."""
    scaling = train.ScalingConfig(num_workers=options["ranks"], use_gpu=bool(options["gpus"]))
    run = train.RunConfig(
        "run",
        options["output"],
        failure_config=train.FailureConfig(max_failures=3),
        checkpoint_config=train.CheckpointConfig(num_to_keep=2),
    )
    result = train.TorchTrainer(loop, train_loop_config=options, scaling_config=scaling, run_config=run).fit()
    assert result.checkpoint is not None  # The trainer saves one after its last step.
    adapter, output = Path(result.checkpoint.path, "checkpoint"), Path(options["output"], "model")
    base = transformers.AutoModelForCausalLM.from_pretrained(options["model"], dtype=dtype_of(options))
    peft.PeftModel.from_pretrained(base, adapter).merge_and_unload().save_pretrained(output)
    transformers.AutoTokenizer.from_pretrained(adapter).save_pretrained(output)
    print(f"wrote {output}; the last loss was {result.metrics['loss']:.4f}")
