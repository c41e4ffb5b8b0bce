"""Runs a Python model beside a gateway: arrays pass through shared memory, and control messages through a socket.

A model is a directory with model.py, an ONNX or TorchScript file, or a scikit-learn model saved by joblib or pickle.
model.py may define:

    INPUTS = {"pixels": ("FP32", [-1, 64])}   # -1: any number; without it anything is accepted
    OUTPUTS = {"digit": ("INT64", [-1])}
    def load(directory): ...                  # called once; what it returns is given to predict
    def predict(model, inputs): ...           # {name: array} -> {name: array}, or one array; may take `parameters` too
    def generate(model, request): ...         # {"text_input": …, "parameters": …} -> pieces of text, by yield
    def handle(model, request): ...           # {method, path, query, type, body} -> text, bytes or JSON[, status]

Each may be async; they run one after the other, on one event loop.
"""

import contextlib
import functools
import importlib.util
import inspect
import json
import mmap
import os
import pathlib
import pickle
import re
import socket
import struct
import sys
import traceback
import warnings
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

try:
    import numpy as np
    from numpy.typing import NDArray
except ImportError:
    sys.exit(f"{sys.executable} cannot import NumPy; install it, or set another interpreter in the deployment file"
             " (python: /path/to/python3)")

NAMES = {
    "BOOL": "bool", "UINT8": "uint8", "UINT16": "uint16", "UINT32": "uint32", "UINT64": "uint64", "INT8": "int8",
    "INT16": "int16", "INT32": "int32", "INT64": "int64", "FP16": "float16", "FP32": "float32", "FP64": "float64",
}  # fmt: skip
DATATYPES = {name: datatype for datatype, name in NAMES.items()}
ALIGNMENT = 64
# TorchScript has no shapes, and one kind of error: only its words tell. As in troupe-torchscript.
ABOUT_INPUTS = "shape|imension|size of tensor|size mismatch|input of size|expected input|dtype|scalar type"


def load_code(folder: pathlib.Path) -> Any:
    """The module of the model: its own, or one for the kind of its file."""
    files = [path for path in sorted(folder.rglob("*")) if path.is_file() and path.name[0] != "."]
    scripts = [path for path in files if path.suffix == ".py" and len(files) == 1]
    own = folder / "model.py" if (folder / "model.py").exists() else scripts[0] if scripts else None
    if own:
        sys.path.insert(0, str(folder))
        spec = importlib.util.spec_from_file_location("model", own)
        assert spec is not None and spec.loader is not None
        module = sys.modules["model"] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        return module
    kinds = {".onnx": load_onnx, ".pt": load_torch, ".pth": load_torch, ".ts": load_torch}
    for file in files:
        if file.suffix in kinds:
            return kinds[file.suffix](file)
    return load_estimator(files[0])


def need(module: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError as missing:
        sys.exit(f"this model needs {module}, which {sys.executable} cannot import ({missing}); install it, or"
                 " set another interpreter in the deployment file (python: /path/to/python3)")  # fmt: skip


def load_onnx(file: pathlib.Path) -> Any:
    session = need("onnxruntime").InferenceSession(str(file))
    types = {"float": "FP32", "double": "FP64", "string": "BYTES"}

    def ports(values: Any) -> dict[str, tuple[str, list[int]]]:
        out: dict[str, tuple[str, list[int]]] = {}
        for value in values:
            name = re.fullmatch(r"tensor\((.*)\)", value.type)
            if name is None:
                sys.exit(f"{file.name}: {value.name} must be a tensor, got {value.type}")
            datatype = types.get(name[1]) or DATATYPES.get(name[1]) or str(name[1]).upper()
            out[value.name] = (datatype, [size if isinstance(size, int) else -1 for size in value.shape])
        return out

    inputs, outputs = ports(session.get_inputs()), ports(session.get_outputs())

    def predict(_: Any, given: dict[str, NDArray[Any]]) -> dict[str, Any]:
        return dict(zip(outputs, session.run(list(outputs), given)))

    return SimpleNamespace(INPUTS=inputs, OUTPUTS=outputs, predict=predict)


def load_torch(file: pathlib.Path) -> Any:
    torch = need("torch")
    module = torch.jit.load(str(file), map_location="cuda" if torch.cuda.is_available() else "cpu").eval()
    names = [argument.name for argument in module.forward.schema.arguments[1:]]

    def predict(_: Any, given: dict[str, NDArray[Any]]) -> dict[str, Any]:
        if unknown := set(given) - set(names):
            raise ValueError(f"{file.name} takes the inputs {', '.join(names)}, got {', '.join(unknown)}")
        device = next(iter(module.parameters()), torch.empty(0)).device
        try:
            with torch.inference_mode():
                found = module(**{name: torch.from_numpy(array.copy()).to(device) for name, array in given.items()})
        except RuntimeError as error:
            why = str(error).strip().rpartition("\n")[2]
            raise (ValueError if re.search(ABOUT_INPUTS, why) else RuntimeError)(why) from error
        if not isinstance(found, dict):
            all_of_them = found if isinstance(found, (tuple, list)) else [found]
            found = {f"output_{i}" if i else "output": one for i, one in enumerate(all_of_them)}
        return {name: one.cpu().numpy() for name, one in found.items()}

    return SimpleNamespace(predict=predict)


def load_estimator(file: pathlib.Path) -> Any:
    try:
        model = importlib.import_module("joblib").load(file)
    except ImportError:
        model = pickle.loads(file.read_bytes())
    port = ("BYTES", [-1]) if reads_text(model) else ("FP64", [-1, getattr(model, "n_features_in_", -1)])
    return SimpleNamespace(INPUTS={"input": port}, load=lambda _: model, predict=ask_estimator)


def reads_text(model: Any) -> bool:
    """Whether it begins with one of scikit-learn's vectorisers, which decode bytes themselves."""
    if hasattr(model, "best_estimator_"):
        return reads_text(model.best_estimator_)
    parts = getattr(model, "steps", None) or getattr(model, "transformer_list", None)
    return reads_text(parts[0][1]) if isinstance(parts, (list, tuple)) else hasattr(model, "build_analyzer")


def ask_estimator(model: Any, inputs: dict[str, NDArray[Any]]) -> dict[str, NDArray[Any]]:
    rows = inputs["input"]
    answer = {"output": np.asarray(model.predict(rows))}
    if hasattr(model, "predict_proba"):
        answer["probabilities"] = model.predict_proba(rows)
    return answer


@functools.cache
def event_loop() -> Any:
    """The one that the model has made, or a new one."""
    asyncio = importlib.import_module("asyncio")  # only for who needs it: it is slow to import
    with warnings.catch_warnings(), contextlib.suppress(RuntimeError):
        warnings.simplefilter("ignore", DeprecationWarning)
        return asyncio.get_event_loop()
    return asyncio.new_event_loop()


def awaited(result: Any) -> Any:
    return event_loop().run_until_complete(result) if inspect.isawaitable(result) else result


def pass_on(pieces: Any, is_wanted: Callable[[Any], bool]) -> None:
    """Until the last one, or one behind which no more is wanted."""

    async def in_one_task() -> None:
        try:
            async for piece in pieces:
                if not is_wanted(piece):
                    return
        finally:
            if hasattr(pieces, "aclose"):
                await pieces.aclose()

    if hasattr(pieces, "__aiter__"):
        awaited(in_one_task())
    else:
        all(map(is_wanted, pieces))


class Memory:
    """What both processes see. It grows when it has to."""

    def __init__(self, path: str) -> None:
        self.file = os.open(path, os.O_RDWR)
        self.map = mmap.mmap(self.file, 0)

    def hold(self, size: int) -> None:
        if len(self.map) >= size:
            return
        if os.fstat(self.file).st_size < size:
            os.posix_fallocate(self.file, 0, 2 * size)
        self.map = mmap.mmap(self.file, 0)  # arrays that look at the old one keep it

    def array(self, value: dict[str, Any]) -> NDArray[Any]:
        count = int(np.prod(value["shape"], dtype=np.int64))
        if value["datatype"] != "BYTES":
            flat = np.frombuffer(self.map, NAMES[value["datatype"]], count, value["at"])
            return flat.reshape(value["shape"])
        texts, at = np.empty(count, object), value["at"]
        for i in range(count):
            (size,) = struct.unpack_from("<I", self.map, at)
            texts[i] = self.map[at + 4 : at + 4 + size]
            at += 4 + size
        return texts.reshape(value["shape"])

    def put(self, name: str, array: NDArray[Any], at: int) -> tuple[dict[str, Any], int]:
        if array.dtype.kind in "OSU":
            texts = [x if isinstance(x, bytes) else str(x).encode() for x in array.ravel().tolist()]
            data, datatype = b"".join(struct.pack("<I", len(text)) + text for text in texts), "BYTES"
        elif array.dtype.name in DATATYPES:
            data, datatype = np.ascontiguousarray(array).reshape(-1).view(np.uint8).data, DATATYPES[array.dtype.name]
        else:
            raise TypeError(f"output {name} has the unsupported dtype {array.dtype}")
        size = len(data)
        self.hold(at + size)
        self.map[at : at + size] = data
        said = {"name": name, "datatype": datatype, "shape": list(array.shape), "at": at, "size": size}
        return said, -(-(at + size) // ALIGNMENT) * ALIGNMENT


def as_array(value: Any, datatype: str) -> NDArray[Any]:
    """What the model gave, as clients were told that it comes: Python's own floats are FP64, and lists of bytes keep
    their zeros."""
    array = value if isinstance(value, np.ndarray) else np.asarray(value)
    if array.dtype.kind in "SU" and not isinstance(value, np.ndarray):
        return np.asarray(value, object)
    if datatype in NAMES and "INT" in datatype and array.dtype.kind in "iu":
        cast = array.astype(NAMES[datatype], copy=False)
        if cast is not array and (cast != array).any():
            raise OverflowError(f"an output has values that are out of range for {datatype}")
        return cast
    if datatype in NAMES and np.can_cast(array.dtype, NAMES[datatype], "same_kind"):
        return array.astype(NAMES[datatype], copy=False)
    return array


def as_json(value: Any) -> Any:
    """Arrays become lists, and numbers that are not finite None."""
    return json.loads(json.dumps(value, default=lambda array: array.tolist()), parse_constant=lambda _: None)


def handle(code: Any, model: Any, texts: NDArray[Any]) -> list[Any]:
    """The plain route: body, type and status."""
    found, status = {"error": "this model has no plain HTTP handler; use the routes under /v2/models"}, 404
    if hasattr(code, "handle"):
        method, path, query, kind = (text.decode(errors="replace") for text in texts[:4])
        said = awaited(code.handle(model, {"method": method, "path": path, "query": query, "type": kind, "body": texts[4]}))
        if isinstance(said, tuple) and len(said) != 2:
            raise TypeError(f"handle() must return a body or a (body, status) tuple, got a tuple of {len(said)} items")
        found, status = said if isinstance(said, tuple) else (said, 200)
    if isinstance(found, (str, bytes)):
        return [found, "text/plain; charset=utf-8" if isinstance(found, str) else "application/octet-stream", int(status)]
    return [json.dumps(as_json(found)), "application/json", int(status)]


def answer(code: Any, model: Any, memory: Memory, question: dict[str, Any]) -> dict[str, Any]:
    memory.hold(question["end"])
    if "plain" in question:
        texts = np.asarray(handle(code, model, memory.array(question["plain"][0])), object)
        return {"outputs": [memory.put(".plain", texts, question["end"])[0]]}
    inputs = {value["name"]: memory.array(value) for value in question["inputs"]}
    more = {"parameters": json.loads(inputs.pop(".parameters")[0])} if ".parameters" in inputs else {}
    found = awaited(code.predict(model, inputs, **more))
    if not isinstance(found, dict):
        names = list(getattr(code, "OUTPUTS", {"output": None}))
        found = dict(zip(names, found if isinstance(found, tuple) else (found,)))
    outputs, at = [], question["end"]
    for name, array in found.items():
        if array is None:
            raise TypeError(f"predict() returned None for output {name}; is a return statement missing?")
        datatype = getattr(code, "OUTPUTS", {}).get(name, ("",))[0]
        said, at = memory.put(name, as_array(array, datatype), at)
        outputs.append(said)
    return {"outputs": outputs}


def takes_parameters(code: Any) -> bool:
    try:
        return "parameters" in list(inspect.signature(code.predict).parameters)[2:]
    except (AttributeError, TypeError, ValueError):  # there is none, or it is compiled
        return False


def main() -> None:
    folder, place = pathlib.Path.cwd(), sys.argv.pop(1)  # the model may read the command line
    link = socket.socket(socket.AF_UNIX)
    link.connect(place + "/socket")
    words = link.makefile("rwb")

    def say(message: dict[str, Any]) -> None:
        words.write(json.dumps(message, ensure_ascii=False).encode(errors="replace") + b"\n")
        words.flush()

    def say_piece(piece: Any) -> bool:
        say({"piece": as_json(piece) if isinstance(piece, dict) else {"text_output": str(piece)}})
        return words.readline() == b"more\n"

    code = load_code(folder)
    if not any(hasattr(code, name) for name in ("predict", "generate", "handle")):
        sys.exit("model.py must define predict(model, inputs), generate(model, request) or handle(model, request)")
    model = awaited(code.load(folder)) if hasattr(code, "load") else None
    memory = Memory(place + "/memory")
    say({"inputs": getattr(code, "INPUTS", {}), "outputs": getattr(code, "OUTPUTS", {}), "parameters": takes_parameters(code)})
    for line in words:
        question = json.loads(line)
        try:
            needed = "generate" if "generate" in question else "predict"
            if "plain" not in question and not hasattr(code, needed):
                raise ValueError(f"this model does not define {needed}()")
            if "generate" not in question:
                say(answer(code, model, memory, question))
                continue
            pass_on(awaited(code.generate(model, question["generate"])), say_piece)
            say({"end": True})
        except Exception as error:  # noqa: BLE001  whatever the model throws is told to the client
            traceback.print_exc()
            say({"error": f"{type(error).__name__}: {error}", "is_input": isinstance(error, ValueError)})


if __name__ == "__main__":
    main()
