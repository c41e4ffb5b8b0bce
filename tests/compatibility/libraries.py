"""Writes and reads the files of Troupe's Python libraries. A release and the current build run the same program.

Usage: libraries.py FUNCTION [ARGUMENT...]. It prints the result of the function as JSON. While the file `hold` exists, the
sweep and the training do not finish."""

import contextlib
import json
import os
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent


@contextlib.contextmanager
def checkpoint_of(state):
    from troupe.train import Checkpoint

    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "state.json").write_text(json.dumps(state))
        yield Checkpoint(directory)


def state_of(checkpoint):
    with checkpoint.as_directory() as directory:
        return json.loads(Path(directory, "state.json").read_text())


def trial(config):
    """The second trial fails, and the third waits after its first epoch."""
    from troupe import tune

    x, checkpoint = config["x"], tune.get_checkpoint()
    for epoch in range(state_of(checkpoint) + 1 if checkpoint else 1, 3):
        if (x, epoch) == (2, 2):
            raise ValueError("diverged")
        if (x, epoch) == (3, 2) and (ROOT / "hold").exists():
            (ROOT / "trial_waits").touch()
            time.sleep(600)
        with (ROOT / "epochs.log").open("a") as log:
            print(f"{x}.{epoch}", file=log)
        with checkpoint_of(epoch) as saved:
            tune.report({"loss": 10 * x - epoch}, checkpoint=saved)


def describe_trials(results):
    return [
        {
            "config": result.config,
            "losses": [metrics["loss"] for _, metrics in result.best_checkpoints],
            "has_diverged": isinstance(result.error, ValueError),
        }
        for result in results
    ]


def start_tuner():
    from troupe import tune

    space = {"x": tune.grid_search([1, 2, 3, 4]), "rate": tune.uniform(0.1, 0.7)}
    config = tune.TuneConfig(metric="loss", mode="min", max_concurrent_trials=1)
    run = tune.RunConfig(name="tuner", storage_path=str(ROOT))
    tuner = tune.Tuner(trial, param_space=space, tune_config=config, run_config=run)
    with contextlib.suppress(tune.TuneError):  # `troupe sweep stop` causes it.
        tuner.fit()
    return describe_trials(tuner.get_results())


def resume_tuner():
    from troupe import tune

    return describe_trials(tune.Tuner.restore(ROOT / "tuner", trial).fit())


class WithoutRendezvous:
    """Lets a single rank run on Debian's PyTorch, whose TCPStore is too old. A rank unpickles this before it connects."""

    def __reduce__(self):
        return replace_tcp_store, ()


def replace_tcp_store():
    import torch.distributed

    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    torch.distributed.TCPStore = lambda *_arguments, **_options: torch.distributed.HashStore()


def training_loop(_config):
    """Returns the batches of this attempt. The first attempt fails in the middle of the second epoch."""
    import torch
    from troupe import train
    from troupe.train.torch import prepare_data_loader

    loader = prepare_data_loader(torch.utils.data.DataLoader(range(6), batch_size=2))
    state, batches = {"step": 0, "loader": {"epoch": 0}}, []
    if checkpoint := train.get_checkpoint():
        state = state_of(checkpoint)
        loader.load_state_dict(state["loader"])
    step = state["step"]
    for epoch in range(state["loader"]["epoch"], 2):
        loader.sampler.set_epoch(epoch)
        for batch in loader:
            if step == 4 and (ROOT / "hold").exists():
                raise RuntimeError("interrupted")
            step += 1
            batches.append([epoch, *batch.tolist()])
            with checkpoint_of({"step": step, "loader": loader.state_dict()}) as saved:
                train.report({"step": step, "score": -abs(step - 2.25)}, saved)
    return batches


def run_training():
    from troupe import train

    kept = train.CheckpointConfig(num_to_keep=2, checkpoint_score_attribute="score")
    result = train.TorchTrainer(
        training_loop,
        train_loop_config={"store": WithoutRendezvous()},
        run_config=train.RunConfig(name="loop", storage_path=str(ROOT), checkpoint_config=kept),
    ).fit()
    steps = [(state_of(saved)["step"], metrics["step"]) for saved, metrics in result.best_checkpoints]
    return {"batches": result.return_value, "checkpoints": sorted(steps)}


def push_application():
    """The classes are in a module, so the application has their source and no bytecode of one Python version."""
    import greeting
    from troupe import serve

    application = serve.deployment(greeting.Greeter).bind("hello", serve.deployment(greeting.Shouter).bind())
    return serve.run(application, name="greeter", route_prefix=None).remote("release").result()


def call_application(name):
    from troupe import serve

    return serve.get_app_handle("greeter").remote(name).result()


def write_arrays():
    import numpy
    import troupe.data

    def arrays(row):
        size = row["id"] + 1
        return {
            "vector": numpy.full(2, size, "float32"),
            "list": numpy.arange(size, dtype="int16"),
            "matrix": numpy.ones((size, 2), "uint8"),
        }

    troupe.data.range(2, override_num_blocks=1).map(arrays).write_parquet(str(ROOT / "arrays"))


def read_arrays():
    import troupe.data

    rows = troupe.data.read_parquet(str(ROOT / "arrays")).take_all()
    return [{name: [str(array.dtype), array.tolist()] for name, array in row.items()} for row in rows]


if __name__ == "__main__":
    print("result:", json.dumps(globals()[sys.argv[1]](*sys.argv[2:])))
