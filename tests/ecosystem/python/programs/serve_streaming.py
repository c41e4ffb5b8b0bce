"""Streamed responses through a handle, and the cancellation of a request whose client leaves."""

import asyncio
import json
import time

import ray
import requests
from ray import serve
from starlette.responses import StreamingResponse


@serve.deployment(ray_actor_options={"num_cpus": 0})
class Words:
    def __init__(self):
        self.events = []

    def split(self, text):
        yield from text.split()

    async def forever(self):
        try:
            while True:
                yield "again\n"
                await asyncio.sleep(0.05)
        except asyncio.CancelledError:
            self.events.append("stream cancelled")
            raise

    async def wait(self):
        self.events.append("waiting")
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            self.events.append("call cancelled")
            raise

    async def broken(self):
        yield "first"
        raise KeyError("second")

    def history(self):
        return self.events


@serve.deployment(ray_actor_options={"num_cpus": 0})
class Chat:
    def __init__(self, words):
        self.words = words.options(stream=True)

    async def lines(self, text):
        async for word in self.words.split.remote(text):
            yield f"data: {word}\n\n"

    async def __call__(self, request):
        text = request.query_params.get("text")
        return StreamingResponse(
            self.lines(text) if text else self.words.forever.remote(), media_type="text/event-stream"
        )


def wait_for(event):
    while event not in words.history.remote().result():
        time.sleep(0.05)


ray.init(num_cpus=2)
serve.run(Chat.bind(Words.bind()))
words = serve.get_deployment_handle("Words", app_name="default")
response = requests.get("http://127.0.0.1:8000/?text=one+two+three", timeout=60)
result = {
    "type": response.headers["content-type"],
    "text": response.text,
    "direct": list(words.options(stream=True).split.remote("a b")),
    "broken": [],
}
with requests.get("http://127.0.0.1:8000/", stream=True, timeout=60) as endless:
    lines = endless.iter_lines(chunk_size=None)
    result["endless"] = [next(lines).decode() for _ in range(5)]
wait_for("stream cancelled")
waiting = words.wait.remote()
wait_for("waiting")
waiting.cancel()
wait_for("call cancelled")
try:
    waiting.result()
except serve.exceptions.RequestCancelledError:
    result["events"] = words.history.remote().result()
try:
    for item in words.options(stream=True).broken.remote():
        result["broken"].append(item)  # noqa: PERF402
except KeyError:
    result["broken"].append("KeyError")
serve.shutdown()
print("result", json.dumps(result))
