"""Functions, arrays, tasks on two nodes, a failure, a cancellation, and a checkpoint at the time limit."""

import json
import os
import time

import submitit

import time_limit


class Counter:
    def __init__(self):
        self.steps = []

    def __call__(self, count):
        while len(self.steps) < count:
            self.steps.append(int(os.environ.get("SLURM_RESTART_COUNT", "0")))
            if self.steps == [0, 0]:
                time_limit.approach()
                time.sleep(600)
        return self.steps

    def checkpoint(self, count):
        time_limit.restore()
        return submitit.helpers.DelayedSubmission(self, count)


def describe_task():
    job = submitit.JobEnvironment()
    return [job.global_rank, job.local_rank, job.node, job.num_tasks, len(job.hostnames)]


def executor(**parameters):
    created = submitit.AutoExecutor(folder="logs/%j")
    created.update_parameters(
        timeout_min=time_limit.MINUTES,
        slurm_signal_delay_s=time_limit.SIGNAL_SECONDS,
        slurm_partition="main",
        mem_gb=0.5,
        **parameters,
    )
    return created


def final_state(job):
    while job.watcher.get_state(job.job_id, mode="force") in ("UNKNOWN", "PENDING", "RUNNING", "REQUEUED"):
        time.sleep(0.2)
    return job.state.split()[0]


resumed = executor().submit(Counter(), 4)
array = executor(slurm_array_parallelism=2).map_array(pow, [2, 3, 4], [3, 2, 1])
tasks = executor(nodes=2, tasks_per_node=2).submit(describe_task)
gpu = executor(gpus_per_node=2).submit(os.getenv, "CUDA_VISIBLE_DEVICES")
failed = executor().submit(int, "text")
cancelled = executor().submit(time.sleep, 600)
cancelled.cancel()
print(
    json.dumps(
        {
            "cluster": executor().cluster,
            "resumed": resumed.result(),
            "array": [job.result() for job in array],
            "tasks": tasks.results(),
            "gpu": gpu.result(),
            "error": "invalid literal" in str(failed.exception()),
            "states": [final_state(job) for job in (resumed, array[1], failed, cancelled)],
        }
    )
)
