"""An ONNX model behind MLServer, with its adaptive batching."""

import asyncio
import base64
import concurrent.futures

from mlserver import MLModel
from mlserver.types import InferenceRequest, InferenceResponse, ResponseOutput
from onnx_rows import Rows


class Onnx(MLModel):  # type: ignore[misc]
    async def load(self) -> bool:
        self.rows, self.thread = Rows(), concurrent.futures.ThreadPoolExecutor(1)
        return True

    async def predict(self, payload: InferenceRequest) -> InferenceResponse:
        inputs = {one.name: [base64.b64decode(text) for text in one.data] for one in payload.inputs}
        rows = await asyncio.wrap_future(self.thread.submit(self.rows.run, inputs))
        data = [base64.b64encode(row).decode() for row in rows]
        return InferenceResponse(
            model_name=self.name,
            outputs=[ResponseOutput(name="output", datatype="BYTES", shape=[len(rows)], data=data)],
        )
