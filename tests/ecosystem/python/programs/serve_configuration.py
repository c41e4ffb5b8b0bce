"""user_config, updates, autoscaling, health checks and back pressure."""

import asyncio
import json
import os
import time
from pathlib import Path

import ray
from ray import serve

AUTOSCALING = {
    "min_replicas": 1,
    "max_replicas": 2,
    "target_ongoing_requests": 1,
    "upscale_delay_s": 0.1,
    "downscale_delay_s": 0.5,
    "look_back_period_s": 1,
    "metrics_interval_s": 0.2,
}


@serve.deployment(
    user_config={"threshold": 1},
    ray_actor_options={"num_cpus": 0, "runtime_env": {"env_vars": {"COLOR": "red"}}},
    health_check_period_s=0.2,
)
class Filter:
    def __init__(self, gate):
        self.gate, self.is_healthy = Path(gate), True

    def reconfigure(self, config):
        self.threshold = config["threshold"]

    def check_health(self):
        if not self.is_healthy:
            raise RuntimeError("the database is gone")

    def __call__(self, values):
        context = serve.get_replica_context()
        return [
            [value for value in values if value > self.threshold],
            os.environ["COLOR"],
            context.app_name,
            context.deployment,
        ]

    def process(self, is_healthy=True):
        self.is_healthy &= is_healthy
        return os.getpid()

    async def wait(self):
        self.gate.with_suffix(".entered").touch()
        while not self.gate.exists():
            await asyncio.sleep(0.02)


def wait_until(condition):
    while not condition():
        time.sleep(0.1)
    return True


def running():
    return serve.status().applications["default"].deployments["Filter"].replica_states.get("RUNNING")


def is_refused(response):
    try:
        response.result(timeout_s=1)
    except serve.exceptions.BackPressureError:
        return True
    except TimeoutError:
        return False


def process():
    try:
        return handle.process.remote().result()
    except ray.exceptions.RayActorError:
        return first


ray.init(num_cpus=2)
gate = Path("gate").resolve()
handle = serve.run(Filter.bind(str(gate)))
result = {"first": handle.remote([1, 2, 3]).result()}
first = handle.process.remote(False).result()
result["replaced"] = wait_until(lambda: process() != first)
handle = serve.run(
    Filter.options(user_config={"threshold": 2}, max_ongoing_requests=1, max_queued_requests=1).bind(
        str(gate)
    )
)
result["updated"] = handle.remote([1, 2, 3]).result()
held = handle.wait.remote()
wait_until(gate.with_suffix(".entered").exists)
result["refused"] = [is_refused(handle.wait.remote()) for _ in range(2)]
gate.touch()
held.result()
gate = Path("second").resolve()
handle = serve.run(Filter.options(autoscaling_config=AUTOSCALING).bind(str(gate)))
load = [handle.wait.remote() for _ in range(4)]
result["scaled up"] = wait_until(lambda: running() == 2)
gate.touch()
result["load"] = [response.result() for response in load]
result["scaled down"] = wait_until(lambda: running() == 1)
serve.shutdown()
print("result", json.dumps(result))
