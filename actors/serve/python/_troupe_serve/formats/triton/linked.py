"""Serves a Python model or an ensemble of a Triton repository over the link."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import AsyncGenerator

from ... import chunks, results, tensors
from ...link import Incoming
from ...member import Member, describe_failure
from . import backend_utils, member_plan
from .ensemble import Ensemble
from .models import Call, Tensors
from .peers import PeerError
from .python_backend import Python


class Service:
    def __init__(self, model: Python | Ensemble) -> None:
        self.model = model

    async def responses(self, incoming: Incoming, call: Call) -> AsyncGenerator[Tensors, None]:
        """The failure of a step reaches the client of an ensemble as it is."""
        responses = self.model.responses(call)
        try:
            async for response in responses:
                yield response
        except PeerError as error:
            incoming.fail(error.status, str(error))
        finally:
            await responses.aclose()

    async def infer(self, incoming: Incoming) -> None:
        inputs = tensors.unpack(incoming.body)
        call = self.model.check_call(Call.of(inputs, json.loads(inputs.pop(".parameters")[0])))
        last = None
        responses = self.responses(incoming, call)
        try:
            async for response in responses:
                with chunks.converting_result():
                    last = tensors.pack(results.to_outputs(response, {}).items())
                if self.model.is_decoupled():
                    await incoming.send(b"", last)
        finally:
            await responses.aclose()
        if last is None and not self.model.is_decoupled():
            incoming.fail(500, f"the model '{self.model.name}' has sent no response")
        incoming.end(
            b"" if call.batch_rows is None else b"%d" % call.batch_rows,
            b"" if self.model.is_decoupled() else last or b"",
        )

    async def generate(self, incoming: Incoming) -> None:
        responses = self.responses(
            incoming, self.model.check_call(self.model.call_of_generation(json.loads(incoming.body)))
        )
        try:
            async for response in responses:
                await incoming.send(b"", results.to_json(self.model.to_chunk(response)).encode())
        finally:
            await responses.aclose()


def serve(place: str) -> None:
    config, directory, version, warning = member_plan()
    member = Member(asyncio.new_event_loop(), place, parameters=True, informational=True, generates=True)
    link, stopped = member.link, threading.Event()
    member.stopped.add_done_callback(lambda _: stopped.set())
    threading.Thread(target=link.loop.run_forever, daemon=True).start()
    model: Python | Ensemble = (
        Python(config, directory, version)
        if config["backend"] == "python"
        else Ensemble(config, directory, version)
    )
    try:
        if isinstance(model, Python):
            model.start(link)
        else:
            asyncio.run_coroutine_threadsafe(model.connect(link), link.loop).result()
        warnings = "; ".join(filter(None, [warning, *backend_utils.warnings]))
        description: dict[str, object] = {
            "model": model.describe(),
            "warning": warnings,
            **(model.limits() if isinstance(model, Python) else {}),
        }
    except (Exception, SystemExit) as error:  # noqa: BLE001  The gateway reports it.
        link.loop.call_soon_threadsafe(link.give_up, describe_failure(error))
    else:
        service = Service(model)
        asyncio.run_coroutine_threadsafe(
            link.serve({"infer": service.infer, "generate": service.generate}, description), link.loop
        )
        if isinstance(model, Python):
            link.loop.call_soon_threadsafe(member.stopped.add_done_callback, lambda _: model.stop())
            model.serve()
    stopped.wait()
