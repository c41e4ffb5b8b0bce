"""The model $BENCH_MODEL for the peers. It takes and returns the bytes of each row."""

import os

import numpy as np
import onnxruntime


class Rows:
    def __init__(self) -> None:
        self.session = onnxruntime.InferenceSession(os.environ["BENCH_MODEL"])

    def run(self, inputs: dict[str, list[bytes]]) -> list[bytes]:
        feed = {}
        for name, rows in inputs.items():
            dtype, shape = ("float32", (3, 224, 224)) if name == "pixel_values" else ("int64", (-1,))
            feed[name] = np.frombuffer(b"".join(rows), dtype).reshape(len(rows), *shape)
        return [row.tobytes() for row in self.session.run(None, feed)[0]]
