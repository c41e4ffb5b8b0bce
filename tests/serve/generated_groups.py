"""Generates the files of a group: a Triton repository, or an application of troupe.serve.

Every member does the same. It logs `start`, calls the members that it names, waits or fails if the request says so, and logs `end`.
Its answer is a trace: its name and version, and the traces of those that it has called."""

import dataclasses
import json

COMMON = """
import json, os, time
VERSION, LOG, GATES = {version}, {log!r}, {gates!r}
def log(event, name, request):
    with open(LOG, "a") as file:
        file.write(json.dumps([event, request["id"], name, VERSION, os.getpid()]) + "\\n")
def is_held(name, request):
    return request.get("hold") == name and not os.path.exists(os.path.join(GATES, request["id"]))
def check(name, request):
    if request.get("fail") == name:
        raise RuntimeError("as requested")
"""

TRITON_CONFIG = """
backend: "python"
max_batch_size: 4
input [{{name: "text_input" data_type: TYPE_STRING dims: [1]}}]
output [{{name: "text_output" data_type: TYPE_STRING dims: [1]}}]
instance_group [{{count: {replicas} kind: KIND_CPU}}]
{more}
"""

TRITON_MODEL = """
import numpy, triton_python_backend_utils as backend
NAME, CALLS, STREAMS = {name!r}, {calls!r}, {streams}
def tensor(name, value):
    return backend.Tensor(name, numpy.array([[json.dumps(value)]], object))
def ask(name, streams, request):
    call = backend.InferenceRequest(model_name=name, requested_output_names=["text_output"], inputs=[tensor("text_input", request)])
    for response in call.exec(decoupled=True) if streams else [call.exec()]:
        if response.has_error():
            raise backend.TritonModelException(response.error().message())
        yield from json.loads(response.output_tensors()[0].as_numpy().item())
def answer(call):
    request = json.loads(call.inputs()[0].as_numpy().item())
    log("start", NAME, request)
    try:
        yield backend.InferenceResponse([tensor("text_output", [[NAME, VERSION]])]) if STREAMS else None
        trace = [entry for name, streams in CALLS for entry in ask(name, streams, request)]
        while is_held(NAME, request) and not call.is_cancelled():
            time.sleep(0.005)
        check(NAME, request)
        yield backend.InferenceResponse([tensor("text_output", trace if STREAMS else [[NAME, VERSION], *trace])])
    except Exception as error:
        yield backend.InferenceResponse(error=backend.TritonError(str(error)))
    log("end", NAME, request)
class TritonPythonModel:
    def execute(self, calls):
        if not STREAMS:
            return [list(answer(call))[-1] for call in calls]
        for call in calls:
            for response in answer(call):
                call.get_response_sender().send(response)
            call.get_response_sender().send(flags=backend.TRITONSERVER_RESPONSE_COMPLETE_FINAL)
"""

APPLICATION = """
import asyncio
from troupe import serve

class Member:
    def __init__(self, name, calls):
        self.name, self.calls = name, calls
    async def stream(self, request):
        log("start", self.name, request)
        try:
            yield [[self.name, VERSION]]
            for handle, streams in self.calls:
                if streams:
                    async for trace in handle.options(stream=True).stream.remote(request):
                        yield trace
                else:
                    yield await handle.whole.remote(request)
            while is_held(self.name, request):
                await asyncio.sleep(0.005)
            check(self.name, request)
        finally:
            log("end", self.name, request)
    async def whole(self, request):
        return [entry async for trace in self.stream(request) for entry in trace]

async def routes(scope, receive, send):
    if scope["type"] != "http":
        return
    request, (handle, streams) = json.loads((await receive())["body"]), serve.get_replica_context().servable_object.members[scope["path"].split("/")[-1]]
    async def traces():
        yield await handle.whole.remote(request)
    await send({{"type": "http.response.start", "status": 200}})
    async for trace in handle.options(stream=True).stream.remote(request) if streams else traces():
        await send({{"type": "http.response.body", "body": b"data: %s\\n\\n" % json.dumps({{"text_output": json.dumps(trace)}}).encode(), "more_body": True}})
    await send({{"type": "http.response.body"}})

@serve.deployment(max_ongoing_requests=100)
@serve.ingress(routes)
class Entry:
    def __init__(self, members):
        self.members = members

bound = {{}}
for one in reversed({members!r}):
    deployment = serve.deployment(name=one["name"], num_replicas=one["replicas"])(Member)
    bound[one["name"]] = deployment.bind(one["name"], [bound[name] for name in one["calls"]]), one["streams"]
app = Entry.bind(bound)
"""


@dataclasses.dataclass
class Member:
    name: str
    replicas: int
    streams: bool
    batches: bool
    calls: list


def generate_members(random):
    """A member calls only later ones, and the last one is called by none. No member is reached twice by one request."""
    names = [f"m{index}" for index in range(random.randint(2, 4))]
    has_streams, has_batches = random.random() < 0.6, random.random() < 0.6
    members = [
        Member(
            name,
            random.randint(1, 2),
            has_streams and random.random() < 0.5,
            has_batches and random.random() < 0.7,
            [],
        )
        for name in names
    ]
    for index in range(1, len(members) - 1):
        if random.random() < 0.8:
            random.choice(members[:index]).calls.append(names[index])
    return {member.name: member for member in members}


def reached(members, name):
    """Returns the members that a request to this one passes, in the order of its trace."""
    return [name, *(one for called in members[name].calls for one in reached(members, called))]


def write_repository(directory, members, common):
    for member in members.values():
        (directory / member.name / "1").mkdir(parents=True, exist_ok=True)
        more = (
            "model_transaction_policy {decoupled: true}"
            if member.streams
            else "dynamic_batching {max_queue_delay_microseconds: 20000}" * member.batches
        )
        (directory / member.name / "config.pbtxt").write_text(
            TRITON_CONFIG.format(replicas=member.replicas, more=more)
        )
        calls = [(name, members[name].streams) for name in member.calls]
        (directory / member.name / "1" / "model.py").write_text(
            common + TRITON_MODEL.format(name=member.name, calls=calls, streams=member.streams)
        )


def write_application(directory, members, common):
    (directory / "main.py").write_text(
        common + APPLICATION.format(members=[dataclasses.asdict(member) for member in members.values()])
    )


def read_log(path):
    """Leaves out a line that is still being written."""
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]]
