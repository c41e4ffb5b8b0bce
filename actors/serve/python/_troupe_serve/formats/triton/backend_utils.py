"""The module that a Triton Python model imports as triton_python_backend_utils. Tensors are in main memory."""

from __future__ import annotations

import asyncio
import itertools
import json
import sys
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping
from typing import Any

import numpy as np

from ...tensors import DTYPES, Array, datatype_of
from . import peers
from .models import Call, Config, as_bytes, data_type_for

# In the order of Triton's enumeration, which starts at 1.
TRITON_STRING_TO_NUMPY = {
    **{data_type_for(datatype): np.dtype(dtype).type for datatype, dtype in DTYPES.items()},
    "TYPE_STRING": np.object_,
}
TRITONSERVER_MEMORY_CPU, TRITONSERVER_MEMORY_GPU = 0, 2
TRITONSERVER_RESPONSE_COMPLETE_FINAL = 1
process: dict[
    str, Any
] = {}  # The `link` of this process, and the `name` and the `directory` of its model's version.
warnings: list[str] = []
PARAMETERS_WARNING = "the parameters of an InferenceResponse are not passed on to the client"


class TritonModelException(Exception):  # noqa: N818  The name is Triton's.
    def message(self) -> str:
        return str(self)


class TritonError:
    UNKNOWN, INTERNAL, NOT_FOUND, INVALID_ARG, UNAVAILABLE, UNSUPPORTED, ALREADY_EXISTS, CANCELLED = range(8)

    def __init__(self, message: str, code: int = INTERNAL) -> None:
        self._message, self._code = str(message), code

    def message(self) -> str:
        return self._message

    def code(self) -> int:
        return self._code


class Logger:
    INFO, WARNING, ERROR, VERBOSE = range(4)

    @staticmethod
    def log(message: str, level: int = INFO) -> None:
        if level != Logger.VERBOSE:
            print(message, file=sys.stderr)

    log_info = log_warn = log_error = log

    @staticmethod
    def log_verbose(message: str) -> None:
        Logger.log(message, Logger.VERBOSE)


class PreferredMemory:
    def __init__(
        self, preferred_memory_type: int = TRITONSERVER_MEMORY_CPU, preferred_device_id: int = 0
    ) -> None:
        self.memory_type, self.device_id = preferred_memory_type, preferred_device_id


class Tensor:
    def __init__(self, name: str, numpy_array: Array) -> None:
        if not isinstance(numpy_array, (np.ndarray, np.generic)):
            raise TypeError(f"the tensor {name} must be a NumPy array, got {type(numpy_array).__name__}")
        self._name, self._array = (
            name,
            np.array(numpy_array),
        )  # The model may reuse its buffer for the next request.

    @staticmethod
    def from_dlpack(name: str, dlpack: Any) -> Tensor:
        if "torch" in sys.modules:  # It also takes capsules, and tensors on a GPU.
            return Tensor(
                name,
                sys.modules["torch"]
                .from_dlpack(dlpack.detach() if hasattr(dlpack, "detach") else dlpack)
                .cpu()
                .numpy(),
            )
        return Tensor(name, np.from_dlpack(dlpack))

    def name(self) -> str:
        return self._name

    def as_numpy(self) -> Array:
        return self._array

    def shape(self) -> list[int]:
        return list(self._array.shape)

    def triton_dtype(self) -> int:
        return list(TRITON_STRING_TO_NUMPY).index(data_type_for(datatype_of(self._array))) + 1

    def is_cpu(self) -> bool:
        return True

    def to_dlpack(self) -> Any:
        return self._array.__dlpack__()

    def __dlpack__(self, **options: Any) -> Any:
        return self._array.__dlpack__(**options)

    def __dlpack_device__(self) -> Any:
        return self._array.__dlpack_device__()


class InferenceResponse:
    def __init__(
        self,
        output_tensors: Iterable[Tensor] = (),
        error: TritonError | str | None = None,
        parameters: Any = None,
    ) -> None:
        if parameters and PARAMETERS_WARNING not in warnings:
            warnings.append(PARAMETERS_WARNING)
            Logger.log(PARAMETERS_WARNING)
        self._outputs, self._error = (
            list(output_tensors),
            TritonError(error) if isinstance(error, str) else error,
        )

    def output_tensors(self) -> list[Tensor]:
        return self._outputs

    def has_error(self) -> bool:
        return self._error is not None

    def error(self) -> TritonError | None:
        return self._error


class ResponseSender:
    """Any thread may use it."""

    def __init__(
        self, respond: Callable[[InferenceResponse | None], None], is_cancelled: Callable[[], bool]
    ) -> None:
        self._respond, self.is_cancelled = respond, is_cancelled
        self.is_taken = self._is_closed = False

    def send(self, response: InferenceResponse | None = None, flags: int = 0) -> None:
        if self._is_closed:
            raise TritonModelException("Unable to send response. Response sender has been closed.")
        if response is not None:
            self._respond(response)
        if flags & TRITONSERVER_RESPONSE_COMPLETE_FINAL:
            self.close()

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self._respond(None)

    def __del__(self) -> None:
        """Otherwise, the client would wait until its timeout."""
        if not self._is_closed and not self.is_cancelled():
            self._respond(
                InferenceResponse(
                    error="the model has dropped a request without TRITONSERVER_RESPONSE_COMPLETE_FINAL"
                )
            )
        self.close()


class Metric:
    """It keeps its value, but the gateway does not export it."""

    def __init__(
        self, labels: Mapping[str, str] | None = None, buckets: Iterable[float] | None = None
    ) -> None:
        self._value = 0.0

    def increment(self, value: float) -> None:
        self._value += value

    def set(self, value: float) -> None:
        self._value = value

    def value(self) -> float:
        return self._value

    observe = increment


class MetricFamily:
    COUNTER, GAUGE, HISTOGRAM = range(3)
    Metric = Metric

    def __init__(self, name: str, description: str, kind: int) -> None:
        warnings.append(f"the custom metric {name} is not exported")
        Logger.log(warnings[-1])


class InferenceRequest:
    """A request to the model, or one that it makes to another model of its repository."""

    sender: ResponseSender

    def __init__(
        self,
        request_id: str = "",
        correlation_id: int | str = 0,
        inputs: Iterable[Tensor] = (),
        requested_output_names: Iterable[str] = (),
        model_name: str = "",
        model_version: int = -1,
        flags: int = 0,
        timeout: int = 0,
        preferred_memory: PreferredMemory | None = None,
        trace: Any = None,
        parameters: Mapping[str, Any] | str = "",
    ) -> None:
        self._id, self._correlation_id, self._flags, self._timeout = (
            request_id,
            correlation_id,
            flags,
            timeout,
        )
        self._inputs, self._outputs, self._model = (
            list(inputs),
            list(requested_output_names),
            (model_name, model_version),
        )
        self._parameters = json.loads(parameters or "{}") if isinstance(parameters, str) else dict(parameters)

    def inputs(self) -> list[Tensor]:
        return self._inputs

    def request_id(self) -> str:
        return self._id

    def correlation_id(self) -> int | str:
        return self._correlation_id

    def flags(self) -> int:
        return self._flags

    def timeout(self) -> int:
        return self._timeout

    def parameters(self) -> str:
        return json.dumps(self._parameters)

    def requested_output_names(self) -> list[str]:
        return self._outputs

    def is_cancelled(self) -> bool:
        return hasattr(self, "sender") and self.sender.is_cancelled()

    def get_response_sender(self) -> ResponseSender:
        self.sender.is_taken = True
        return self.sender

    def trace(self) -> None:
        return None

    async def _responses(self, decoupled: bool) -> AsyncGenerator[InferenceResponse, None]:
        inputs = {tensor.name(): as_bytes(tensor.as_numpy()) for tensor in self._inputs}
        try:
            async for outputs in peers.infer(
                process["link"],
                *self._model,
                Call(inputs, self._outputs, self._parameters, self._id),
                is_decoupled=decoupled,
            ):
                yield InferenceResponse([Tensor(*output) for output in outputs.items()])
        except Exception as error:  # noqa: BLE001  Triton reports any failure of the other model in the response.
            codes = {400: TritonError.INVALID_ARG, 404: TritonError.NOT_FOUND, 499: TritonError.CANCELLED}
            yield InferenceResponse(
                error=TritonError(str(error), codes.get(getattr(error, "status", 400), TritonError.INTERNAL))
            )

    def exec(self, decoupled: bool = False) -> InferenceResponse | Iterator[InferenceResponse]:
        responses = self._responses(decoupled)
        first = self._next_of(responses)  # The call starts even if nobody reads its responses.
        if not decoupled:
            return first.result()  # type: ignore[no-any-return]
        futures = itertools.chain([first], iter(lambda: self._next_of(responses), None))
        return itertools.takewhile(bool, (future.result() for future in futures))

    async def async_exec(self, decoupled: bool = False) -> Any:
        return (
            self.exec(True) if decoupled else await asyncio.wrap_future(self._next_of(self._responses(False)))
        )

    def _next_of(self, responses: AsyncGenerator[InferenceResponse, None]) -> Any:
        """Returns a future of the next response, or of None at the end."""

        async def wait() -> InferenceResponse | None:
            try:
                return await asyncio.wait_for(responses.__anext__(), self._timeout / 1e6 or None)
            except StopAsyncIteration:
                return None
            except asyncio.TimeoutError:
                return InferenceResponse(
                    error=TritonError("Request timeout expired", TritonError.UNAVAILABLE)
                )

        return asyncio.run_coroutine_threadsafe(wait(), process["link"].loop)


class ModelConfig:
    """The argument of auto_complete_config()."""

    def __init__(self, model_config: str) -> None:
        self._config: Config = json.loads(model_config)

    def as_dict(self) -> Config:
        return self._config

    def set_max_batch_size(self, max_batch_size: int) -> None:
        if self._config["max_batch_size"] > max_batch_size:
            raise ValueError(
                f"max_batch_size must be at least that of config.pbtxt, {self._config['max_batch_size']}, got {max_batch_size}"
            )
        self._config["max_batch_size"] = max_batch_size

    def set_dynamic_batching(self) -> None:
        self._config.setdefault("dynamic_batching", {})

    def set_model_transaction_policy(self, transaction_policy_dict: Config) -> None:
        self._config["model_transaction_policy"] = {
            "decoupled": bool(transaction_policy_dict.get("decoupled"))
        }

    def _add_port(self, kind: str, port: Config) -> None:
        known = port_named(self._config[kind], port["name"])
        if known is None:
            self._config[kind].append(dict(port))
        elif any(known.setdefault(key, value) != value for key, value in port.items()):
            raise ValueError(f"the {kind} {port['name']} must agree with config.pbtxt, {known}, got {port}")

    def add_input(self, input: Config) -> None:  # noqa: A002  The name is Triton's.
        self._add_port("input", input)

    def add_output(self, output: Config) -> None:
        self._add_port("output", output)


def port_named(ports: list[Config], name: str) -> Config | None:
    return next((port for port in ports if port["name"] == name), None)


def get_input_config_by_name(model_config: Config, name: str) -> Config | None:
    return port_named(model_config["input"], name)


def get_output_config_by_name(model_config: Config, name: str) -> Config | None:
    return port_named(model_config["output"], name)


def get_input_tensor_by_name(inference_request: InferenceRequest, name: str) -> Tensor | None:
    return next((tensor for tensor in inference_request.inputs() if tensor.name() == name), None)


def get_output_tensor_by_name(inference_response: InferenceResponse, name: str) -> Tensor | None:
    return next((tensor for tensor in inference_response.output_tensors() if tensor.name() == name), None)


def triton_string_to_numpy(triton_type_string: str) -> Any:
    return TRITON_STRING_TO_NUMPY[triton_type_string]


def triton_to_numpy_type(data_type: int) -> Any:
    return list(TRITON_STRING_TO_NUMPY.values())[data_type - 1]


def numpy_to_triton_type(data_type: Any) -> int:
    return Tensor("", np.empty(0, data_type)).triton_dtype()


def using_decoupled_model_transaction_policy(model_config: Config) -> bool:
    return bool(model_config.get("model_transaction_policy", {}).get("decoupled"))


def is_model_ready(model_name: str, model_version: str = "") -> bool:
    """It waits for a model that is still loading."""
    if model_name == process["name"]:
        return True
    try:
        asyncio.run_coroutine_threadsafe(
            peers.describe(process["link"], model_name, int(model_version or 0)), process["link"].loop
        ).result()
    except peers.PeerError:
        return False
    return True


def get_model_dir() -> str:
    return str(process["directory"])
