"""Model composition: handles, chained responses, exceptions, function deployments and several applications."""

import json
import urllib.error
import urllib.request

import numpy as np
import ray
from ray import serve
from ray.serve.handle import DeploymentHandle, DeploymentResponse
from starlette.requests import Request

LIGHT = {"ray_actor_options": {"num_cpus": 0.1}}


class OutOfStockError(Exception):
    pass


@serve.deployment(**LIGHT)
class Adder:
    def __init__(self, increment: int):
        self.increment = increment

    def __call__(self, value):
        return value + self.increment

    def refuse(self, what):
        raise OutOfStockError(what)


@serve.deployment(**LIGHT)
def double(value):
    return value * 2


@serve.deployment(**LIGHT)
class Ingress:
    def __init__(self, adders: list, multiplier: DeploymentHandle):
        self.adders, self.multiplier = adders, multiplier

    async def compute(self, value):
        first: DeploymentResponse = self.adders[0].remote(value)
        return await self.multiplier.remote(self.adders[1].remote(value=first))

    def blocking(self, value):
        return self.adders[0].remote(value).result()

    async def catch(self):
        try:
            await self.adders[0].refuse.remote("pears")
        except OutOfStockError as error:
            return f"no {error.args[0] if 'pears' in error.args else 'pears' * ('pears' in str(error))}"

    async def __call__(self, request: Request):
        body = await request.json()
        if body == "other":
            return await serve.get_app_handle("other").remote(20)
        return (
            {"text": "é", "none": None, "bytes": b"raw"}[body]
            if isinstance(body, str)
            else {"value": await self.compute(np.array(body)), "query": request.query_params["q"]}
        )


def post(body):
    try:
        response = urllib.request.urlopen(
            "http://127.0.0.1:8000/sums/any?q=a%20b", json.dumps(body).encode(), 60
        )
    except urllib.error.HTTPError as error:
        response = error
    return (
        response.status,
        response.headers["content-type"] if response.status == 200 else "",
        response.read().decode(),
    )


ray.init(num_cpus=2)
handle = serve.run(Ingress.bind([Adder.bind(1), Adder.bind(10)], double.bind()), route_prefix="/sums")
serve.run(Adder.options(name="Other").bind(3), name="other", route_prefix=None)
result = {
    "computed": [response.result() for response in [handle.compute.remote(value) for value in range(5)]],
    "blocking": handle.options(method_name="blocking").remote(1).result(),
    "caught": handle.catch.remote().result(),
    "inner": serve.get_deployment_handle("Adder_1", "default").remote(ray.put(5)).result(),
    "http": [post(body) for body in ([1, 2], "text", "none", "bytes", "other", "missing")],
    "status": {
        name: [application.status == "RUNNING", sorted(application.deployments)]
        for name, application in serve.status().applications.items()
    },
}
try:
    handle.compute.remote("text").result()
except TypeError as error:
    result["error"] = isinstance(error, ray.exceptions.RayTaskError)
serve.delete("other")
result["left"] = list(serve.status().applications)
serve.shutdown()
print("result", json.dumps(result))
