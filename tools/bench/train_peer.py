"""Usage: train_peer.py troupe|ray|torchrun step|start|recovery. Runs a case of troupe.train on this machine, and prints its seconds."""

import importlib
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import torch

STEPS, WIDTH = 150, 768


def step_seconds(steps: int, after_step: Any) -> float:
    model = torch.nn.parallel.DistributedDataParallel(
        torch.nn.Sequential(*(torch.nn.Linear(WIDTH, WIDTH) for _ in range(4)))
    )
    optimizer, inputs, ends = (
        torch.optim.AdamW(model.parameters()),
        torch.ones(256, WIDTH),
        [time.perf_counter()],
    )
    for step in range(steps):
        optimizer.zero_grad()
        (loss := model(inputs).square().mean()).backward()
        optimizer.step()
        after_step(step, loss.item())
        ends.append(time.perf_counter())
    return statistics.fmean(
        sorted(end - begin for begin, end in zip(ends, ends[1:], strict=False))[: steps * 9 // 10 or 1]
    )


def loop(config: dict[str, Any]) -> None:
    """Rank 0 writes the time of an event, or of a step, to the file with that name."""
    train, directory = importlib.import_module(f"{config['framework']}.train"), Path(config["directory"])
    rank, is_resumed = train.get_context().get_world_rank(), train.get_checkpoint() is not None

    def after_step(step: int, loss: float) -> None:
        if step == 0 and rank == 0:
            (directory / ("resumed" if is_resumed else "started")).write_text(str(time.time()))
        if step == 3 and rank == 1 and config["case"] == "recovery" and not is_resumed:
            (directory / "killed").write_text(str(time.time()))
            os.kill(os.getpid(), signal.SIGKILL)
        if (
            step > 0 or config["case"] == "step"
        ):  # The peer of this case, torchrun, saves no checkpoint either.
            train.report({"loss": loss})
            return
        with tempfile.TemporaryDirectory() as saved:
            Path(saved, "state").touch()
            train.report({"loss": loss}, checkpoint=train.Checkpoint(saved))

    seconds = step_seconds(STEPS if config["case"] == "step" else 5, after_step)
    if rank == 0:
        (directory / "step").write_text(str(seconds))


def main(framework: str, case: str) -> None:
    directory = Path(os.environ["TROUPE_HOME"])
    if framework == "torchrun" and "RANK" not in os.environ:
        subprocess.run(
            [
                sys.executable,
                "-m",
                "torch.distributed.run",
                "--nproc-per-node=2",
                "--master-addr=127.0.0.1",
                __file__,
                framework,
                case,
            ],
            check=True,
        )
        return
    if framework == "torchrun":
        torch.distributed.init_process_group("gloo")
        # The ranks share an unbuffered output, so each writes its line at once.
        sys.stdout.write(f"result {step_seconds(STEPS, lambda *_: None)}\n")
        return
    api, train, trainers = (
        importlib.import_module(framework + name) for name in ("", ".train", ".train.torch")
    )
    api.init(
        address="local",
        num_cpus=4,
        **{"include_dashboard": False, "_node_ip_address": "127.0.0.1"} if framework == "ray" else {},
    )
    trainer = trainers.TorchTrainer(
        loop,
        train_loop_config={"framework": framework, "case": case, "directory": str(directory)},
        scaling_config=train.ScalingConfig(num_workers=2 if case == "step" else 4),
        run_config=train.RunConfig(
            storage_path=str(directory), failure_config=train.FailureConfig(max_failures=1)
        ),
    )
    began = time.time()
    trainer.fit()

    def read(name: str) -> float:
        return float((directory / name).read_text())

    print(
        "result",
        read("step")
        if case == "step"
        else read("started") - began
        if case == "start"
        else read("resumed") - read("killed"),
    )
    api.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
