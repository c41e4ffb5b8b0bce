"""Dynamic request batching, also of streams, and model multiplexing."""

import json

import ray
import requests
from ray import serve


@serve.deployment(max_ongoing_requests=16, ray_actor_options={"num_cpus": 0})
class Model:
    def __init__(self):
        self.loaded = []

    @serve.batch(max_batch_size=4, batch_wait_timeout_s=60)
    async def scale(self, values: list[int], factor: list[int]):
        return [[value * one, len(values)] for value, one in zip(values, factor, strict=True)]

    async def count(self, limit):
        async for step in self.count_together(limit):
            yield step

    @serve.batch(max_batch_size=2, batch_wait_timeout_s=60)
    async def count_together(self, limits: list[int]):
        for step in range(max(limits)):
            yield [step if step < limit else StopIteration for limit in limits]

    @serve.batch(max_batch_size=2, batch_wait_timeout_s=60)
    async def forget(self, values):
        return values[:1]

    @serve.multiplexed(max_num_models_per_replica=2)
    async def get_model(self, model_id: str):
        self.loaded.append(model_id)
        return model_id.upper()

    async def __call__(self, request=None):
        return [await self.get_model(serve.get_multiplexed_model_id()), list(self.loaded)]


def fails(response):
    try:
        response.result()
    except serve.exceptions.RayServeException:
        return True
    return False


ray.init(num_cpus=2)
handle = serve.run(Model.bind())
scaled = [handle.scale.remote(value, factor=3) for value in range(8)]
streams = [handle.options(stream=True).count.remote(limit) for limit in (2, 4)]
result = {
    "scaled": [response.result() for response in scaled],
    "counted": [list(stream) for stream in streams],
    "failed": [fails(response) for response in [handle.forget.remote(value) for value in range(2)]],
    "models": [handle.options(multiplexed_model_id=name).remote().result() for name in "abac"],
    "header": requests.get(
        "http://127.0.0.1:8000/", headers={"serve_multiplexed_model_id": "b"}, timeout=60
    ).json(),
}
serve.shutdown()
print("result", json.dumps(result))
