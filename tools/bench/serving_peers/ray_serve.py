"""The digits' network behind Ray Serve, on $PORT, until it is interrupted."""

import os
import signal
import sys
from pathlib import Path
from typing import Any

import numpy as np
from ray import serve
from starlette.requests import Request

sys.path.insert(0, str(Path(__file__).parent))


@serve.deployment(max_ongoing_requests=200)
class Digits:
    def __init__(self, directory: str) -> None:
        sys.path.insert(0, directory)
        from network import scores  # noqa: PLC0415

        self.scores = scores

    async def __call__(self, request: Request) -> dict[str, Any]:
        one = (await request.json())["inputs"][0]
        found = self.scores(np.array(one["data"], np.float32).reshape(one["shape"]))
        output = {
            "name": "scores",
            "datatype": "FP32",
            "shape": list(found.shape),
            "data": found.ravel().tolist(),
        }
        return {"model_name": "digits", "outputs": [output]}


digits: Any = Digits  # The decorator has replaced the class.
serve.start(http_options={"host": "127.0.0.1", "port": int(os.environ["PORT"])})
serve.run(digits.bind(str(Path(__file__).parent)), route_prefix="/v2/models/bench/infer")
signal.sigwait({signal.SIGINT, signal.SIGTERM})
serve.shutdown()
