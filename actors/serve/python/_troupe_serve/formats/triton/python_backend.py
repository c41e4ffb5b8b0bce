"""Triton's Python backend: a model.py with the class TritonPythonModel.

Its code runs on the main thread. The link has a thread of its own, so the model can call others and notice cancellations."""

from __future__ import annotations

import asyncio
import atexit
import collections
import contextlib
import importlib.util
import inspect
import json
import os
import sys
import threading
import time
from collections.abc import AsyncGenerator
from typing import Any

from ...link import CURRENT, Link
from . import backend_utils
from .backend_utils import InferenceRequest, ModelConfig, ResponseSender, Tensor, TritonError
from .models import Call, Model, Response, Tensors


class Job:
    """A request on its way through the model. Any thread may respond; None is the end."""

    def __init__(self, call: Call, rows: int) -> None:
        self.call, self.rows, self.arrived = call, rows, time.monotonic()
        self.incoming = CURRENT.get()
        self.loop = asyncio.get_running_loop()
        self.responses: asyncio.Queue[Response | None] = asyncio.Queue()

    def is_cancelled(self) -> bool:
        return self.incoming is not None and self.incoming.is_cancelled

    def respond(self, response: Response | None) -> None:
        with contextlib.suppress(RuntimeError):  # The process is exiting.
            self.loop.call_soon_threadsafe(self.responses.put_nowait, response)


def to_response(response: Any) -> Response:
    if (error := response.error()) is not None:
        return (ValueError if error.code() == TritonError.INVALID_ARG else RuntimeError)(error.message())
    return {tensor.name(): tensor.as_numpy() for tensor in response.output_tensors()}


class Python(Model):
    def start(self, link: Link) -> None:
        backend_utils.process.update(link=link, name=self.name, directory=str(self.file.parent))
        sys.modules["triton_python_backend_utils"] = backend_utils
        sys.path[:0] = [str(self.file.parent), str(self.directory)]
        spec = importlib.util.spec_from_file_location(self.file.stem, self.file)
        if spec is None or spec.loader is None:
            self.refuse(f"{self.file.name} must be a .py file")
        module = sys.modules[self.file.stem] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        if not hasattr(getattr(module, "TritonPythonModel", None), "execute"):
            self.refuse(f"{self.file.name} must define the class TritonPythonModel with the method execute()")
        self.model = module.TritonPythonModel()
        if hasattr(self.model, "auto_complete_config"):
            self.config = self.model.auto_complete_config(ModelConfig(json.dumps(self.config))).as_dict()
        self.complete_ports()
        self.loop = asyncio.new_event_loop()
        asyncio.set_event_loop(self.loop)
        if hasattr(self.model, "initialize"):
            self.model.initialize(self.initialization())
        if hasattr(self.model, "finalize"):
            atexit.register(self.model.finalize)
        self.jobs: collections.deque[Job] = collections.deque()
        self.changed = threading.Condition()
        self.is_stopped = False
        self.max_rows, self.delay = self.batching()
        if self.is_decoupled() and inspect.iscoroutinefunction(self.model.execute):
            threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def initialization(self) -> dict[str, str]:
        wants_gpu = any(group.get("kind") == "KIND_GPU" for group in self.config["instance_group"])
        kind = "GPU" if wants_gpu and os.environ.get("CUDA_VISIBLE_DEVICES") else "CPU"
        group = {
            "name": f"{self.name}_0",
            "kind": f"KIND_{kind}",
            "count": 1,
            "gpus": [0] if kind == "GPU" else [],
        }
        self.config["instance_group"] = [
            {**group, **given} for given in self.config["instance_group"] or [{}]
        ]
        defaults = {"model_transaction_policy": {"decoupled": False}}
        return {
            "model_config": json.dumps({**defaults, **self.config}),
            "model_instance_kind": kind,
            "model_instance_name": f"{self.name}_0",
            "model_instance_device_id": "0",
            "model_repository": str(self.directory),
            "model_version": str(self.version),
            "model_name": self.name,
        }

    def batching(self) -> tuple[int, float]:
        """Returns the rows of a batch, and the seconds that a request waits for others. The deployment file may set both."""
        if not self.has_dynamic_batching():
            return 0, 0
        configured = f"{self.config['max_batch_size']} {self.config['dynamic_batching'].get('max_queue_delay_microseconds', 0)}"
        rows, delay = map(int, os.environ.get("TROUPE_MODEL_BATCHING", configured).split())
        return min(rows, self.config["max_batch_size"]), delay / 1e6

    def limits(self) -> dict[str, int]:
        """A replica gets no more requests than it can start, so that none waits behind a slow one while another replica is idle."""
        return {} if self.is_decoupled() else {"concurrency": max(self.max_rows, 1)}

    async def responses(self, call: Call) -> AsyncGenerator[Tensors, None]:
        job = Job(call, max(map(len, call.inputs.values()), default=1) if self.max_rows else 1)
        with self.changed:
            self.jobs.append(job)
            self.changed.notify()
        response: Response | None = {}
        try:
            while (response := await job.responses.get()) is not None:
                if isinstance(response, Exception):
                    raise response
                yield self.finish(call, response)
        finally:
            while (
                response is not None and job.is_cancelled()
            ):  # The request keeps its place while the model works on it.
                response = await job.responses.get()

    def stop(self) -> None:
        with self.changed:
            self.is_stopped = True
            self.changed.notify()

    def next_batch(self) -> list[Job]:
        """Returns no job when the replica stops."""
        with self.changed:
            self.changed.wait_for(lambda: self.jobs or self.is_stopped)
            if self.is_stopped:
                return []
            self.changed.wait_for(
                lambda: sum(job.rows for job in self.jobs) >= self.max_rows,
                self.jobs[0].arrived + self.delay - time.monotonic(),
            )
            batch = [self.jobs.popleft()]
            while self.jobs and sum(job.rows for job in batch) + self.jobs[0].rows <= self.max_rows:
                batch.append(self.jobs.popleft())
            return batch

    def serve(self) -> None:
        while batch := self.next_batch():
            wanted = []
            for job in batch:
                if job.is_cancelled():
                    job.respond(None)
                else:
                    job.call.batch_rows = 0
                    wanted.append(job)
            if wanted:
                wanted[0].call.batch_rows = sum(job.rows for job in wanted) if self.max_rows else None
                self.execute(wanted)

    def request_of(self, job: Job) -> InferenceRequest:
        call = job.call
        request = InferenceRequest(
            call.id,
            0,
            [Tensor(*one) for one in call.inputs.items()],
            call.outputs,
            self.name,
            self.version,
            parameters=call.parameters,
        )
        request.sender = ResponseSender(
            lambda response: job.respond(None if response is None else to_response(response)),
            job.is_cancelled,
        )
        return request

    def execute(self, jobs: list[Job]) -> None:
        """As in Triton, an exception fails all requests of the batch, and none runs again."""
        requests = list(map(self.request_of, jobs))
        CURRENT.set(
            jobs[0].incoming if len(jobs) == 1 else None
        )  # The calls of a batch serve all of its requests.

        def fail(error: BaseException | None) -> None:
            for request, job in zip(requests, jobs) if isinstance(error, Exception) else ():
                job.respond(error)  # type: ignore[arg-type]
                request.sender.close()

        try:
            responses = self.model.execute(requests)
            if inspect.iscoroutine(responses) and self.loop.is_running():
                asyncio.run_coroutine_threadsafe(responses, self.loop).add_done_callback(
                    lambda done: fail(done.exception())
                )
                return
            if inspect.isawaitable(responses):
                responses = self.loop.run_until_complete(responses)
            if responses is None and (
                self.is_decoupled() or all(request.sender.is_taken for request in requests)
            ):
                return
            if self.is_decoupled() or not isinstance(responses, list) or len(responses) != len(jobs):
                expected = (
                    "None, because it is decoupled"
                    if self.is_decoupled()
                    else f"a list with one response for each of its {len(jobs)} requests"
                )
                raise RuntimeError(f"execute() of the model '{self.name}' must return {expected}")
            for request, response in zip(requests, responses):
                if response is not None or not request.sender.is_taken:
                    request.sender.send(response, backend_utils.TRITONSERVER_RESPONSE_COMPLETE_FINAL)
        except Exception as error:  # noqa: BLE001  Any exception of the model is reported to the client.
            fail(error)
