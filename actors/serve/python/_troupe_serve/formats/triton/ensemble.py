"""An ensemble passes each request through its steps. Its requests run concurrently, so the steps can batch them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from typing import NamedTuple

from ... import results
from ...link import Link
from ...tensors import BFloat16
from . import peers
from .models import Call, Config, Model, Tensors, fits


class Step(NamedTuple):
    model: Model  # It has only the configuration.
    labels: dict[str, list[str]]
    inputs: dict[str, str]
    outputs: dict[str, str]


def passed_to(model: Model, kind: str, tensors: Tensors) -> Tensors:
    """Between a model with a batch dimension and one without, Triton adds or removes a dimension of size 1."""
    passed = {}
    for port in (port for port in model.config[kind] if port["name"] in tensors):
        array, expected = tensors[port["name"]], model.shape_of(port)
        array = results.cast("", array, "FP32") if isinstance(array, BFloat16) else array
        if model.config["max_batch_size"] > 0 and fits(array.shape, expected[1:]):
            array = array[None]
        elif model.config["max_batch_size"] <= 0 and fits(array.shape, [1, *expected]):
            array = array.reshape(array.shape[1:])
        passed[port["name"]] = array
    return passed


class Ensemble(Model):
    async def connect(self, link: Link) -> None:
        """Waits until the steps have loaded."""
        self.link = link
        self.complete_ports()
        waiting: list[Config] = [
            {"input_map": {}, "output_map": {}, **step} for step in self.config["ensemble_scheduling"]["step"]
        ]
        known = {port["name"] for port in self.config["input"]}
        self.steps: list[Step] = []
        while waiting:
            ready = next((step for step in waiting if set(step["input_map"].values()) <= known), None)
            if ready is None:
                self.refuse(
                    f"no step produces {', '.join(sorted(set(waiting[0]['input_map'].values()) - known))} before it is needed"
                )
            waiting.remove(ready)
            await self.add_step(ready, known)
        if missing := [port["name"] for port in self.config["output"] if port["name"] not in known]:
            self.refuse(f"no step produces the output {', '.join(missing)}")
        self.config["model_transaction_policy"] = {
            "decoupled": any(step.model.is_decoupled() for step in self.steps)
        }

    async def add_step(self, step: Config, known: set[str]) -> None:
        described = await peers.describe(self.link, step["model_name"], step.get("model_version", -1))
        model = Model(described["config"], self.directory, described["version"])
        for kind in ("input", "output"):
            if unknown := set(step[f"{kind}_map"]) - {port["name"] for port in model.config[kind]}:
                self.refuse(f"its step {model.name} has no {kind} {', '.join(sorted(unknown))}")
        if missing := {port["name"] for port in model.config["input"] if not port["optional"]} - set(
            step["input_map"]
        ):
            self.refuse(f"the input_map of its step {model.name} lacks {', '.join(sorted(missing))}")
        if twice := known & set(step["output_map"].values()):
            self.refuse(f"{', '.join(sorted(twice))} is produced twice")
        known.update(step["output_map"].values())
        self.steps.append(Step(model, described["labels"], step["input_map"], step["output_map"]))

    def labels(self) -> dict[str, list[str]]:
        inherited = {
            step.outputs[name]: labels
            for step in self.steps
            for name, labels in step.labels.items()
            if name in step.outputs
        }
        return {**inherited, **super().labels()}

    async def responses(self, call: Call) -> AsyncGenerator[Tensors, None]:
        async for known in self.run_steps(self.steps, call, call.inputs):
            yield self.finish(call, passed_to(self, "output", known))

    async def run_step(self, step: Step, call: Call, known: Tensors) -> AsyncGenerator[Tensors, None]:
        model = step.model
        given = passed_to(
            model, "input", {name: known[source] for name, source in step.inputs.items() if source in known}
        )
        step_call = Call(given, list(step.outputs), call.parameters, call.id)
        async for response in peers.infer(
            self.link, model.name, model.version, step_call, is_decoupled=model.is_decoupled()
        ):
            yield {step.outputs[name]: array for name, array in response.items() if name in step.outputs}

    async def run_steps(self, steps: list[Step], call: Call, known: Tensors) -> AsyncGenerator[Tensors, None]:
        """Independent steps run together. The later steps run once for each response of a decoupled step."""

        async def only_response(step: Step) -> Tensors:
            return [response async for response in self.run_step(step, call, known)][0]  # noqa: RUF015

        while steps:
            missing = {name for step in steps for name in step.outputs.values()}
            ready = [
                step
                for step in steps
                if not missing & set(step.inputs.values()) and not step.model.is_decoupled()
            ]
            if not ready:
                async for response in self.run_step(steps[0], call, known):
                    async for result in self.run_steps(steps[1:], call, {**known, **response}):
                        yield result
                return
            for response in await asyncio.gather(*map(only_response, ready)):
                known = {**known, **response}
            steps = [step for step in steps if not any(step is one for one in ready)]
        yield known
