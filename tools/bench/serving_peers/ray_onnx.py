"""An ONNX model behind Ray Serve, with its dynamic batching, on $PORT, until it is interrupted."""

import asyncio
import importlib
import json
import os
import signal
import sys
from pathlib import Path
from typing import Any

from ray import serve
from starlette.requests import Request
from starlette.responses import Response


@serve.deployment(max_ongoing_requests=200, ray_actor_options={"num_cpus": os.cpu_count()})
class Onnx:
    def __init__(self, directory: str) -> None:
        sys.path.insert(0, directory)
        self.rows = importlib.import_module("onnx_rows").Rows()

    @serve.batch(max_batch_size=int(os.environ["BENCH_BATCH"]), batch_wait_timeout_s=0.001)  # type: ignore[misc]
    async def run(self, requests: list[dict[str, bytes]]) -> Any:
        return await asyncio.to_thread(
            self.rows.run, {name: [request[name] for request in requests] for name in requests[0]}
        )

    async def __call__(self, request: Request) -> Response:
        body, offset = await request.body(), int(request.headers["inference-header-content-length"])
        tensors = {}
        for tensor in json.loads(body[:offset])["inputs"]:
            size = tensor["parameters"]["binary_data_size"]
            tensors[tensor["name"]] = body[offset : offset + size]
            offset += size
        return Response(await self.run(tensors))


deployment: Any = Onnx  # The decorator has replaced the class.
serve.start(http_options={"host": "127.0.0.1", "port": int(os.environ["PORT"])})
serve.run(deployment.bind(str(Path(__file__).parent)), route_prefix="/v2/models/bench/infer")
signal.sigwait({signal.SIGINT, signal.SIGTERM})
serve.shutdown()
