"""The tasks that transformers.pipeline runs, in the request format of the Hub's inference API."""

from __future__ import annotations

import base64
import binascii
import importlib
import io
import json
import pathlib
import re
import sys
import wave
from collections.abc import Mapping
from typing import Any

import numpy as np

from ... import results
from ...environment import require
from ...tensors import Array
from ..library import BatchModel, Request, check_names, input_errors, model_parameters, read_texts
from .removed_tasks import QuestionAnswering, TextToText

# For each task: its input, and the mappings of transformers that have its classes. The first task of a class is its default.
TASKS: dict[str, tuple[str, list[str]]] = {
    "text-classification": ("text", ["SEQUENCE_CLASSIFICATION"]),
    "zero-shot-classification": ("text", ["SEQUENCE_CLASSIFICATION"]),
    "token-classification": ("text", ["TOKEN_CLASSIFICATION"]),
    "question-answering": ("question", ["QUESTION_ANSWERING"]),
    "automatic-speech-recognition": ("audio", ["CTC", "SPEECH_SEQ_2_SEQ", "TDT"]),
    "audio-classification": ("audio", ["AUDIO_CLASSIFICATION"]),
    "text2text-generation": ("text", ["SEQ_TO_SEQ_CAUSAL_LM"]),
    "summarization": ("text", ["SEQ_TO_SEQ_CAUSAL_LM"]),
    "translation": ("text", ["SEQ_TO_SEQ_CAUSAL_LM"]),
    "fill-mask": ("text", ["MASKED_LM"]),
    "text-to-audio": ("text", ["TEXT_TO_WAVEFORM"]),
    "image-classification": ("image", ["IMAGE_CLASSIFICATION"]),
    "object-detection": ("image", ["OBJECT_DETECTION"]),
    "image-segmentation": (
        "image",
        ["IMAGE_SEGMENTATION", "SEMANTIC_SEGMENTATION", "UNIVERSAL_SEGMENTATION"],
    ),
    "depth-estimation": ("image", ["DEPTH_ESTIMATION"]),
    "zero-shot-image-classification": ("image", ["ZERO_SHOT_IMAGE_CLASSIFICATION"]),
    "zero-shot-object-detection": ("image", ["ZERO_SHOT_OBJECT_DETECTION"]),
    "image-feature-extraction": ("image", []),
}
ALIASES = {
    "ner": "token-classification",
    "sentiment-analysis": "text-classification",
    "text-to-speech": "text-to-audio",
}
# Other arguments of the pipelines would let a client read files, fetch addresses or run code.
PARAMETERS = {
    "top_k", "threshold", "mask_threshold", "overlap_mask_area_threshold", "subtask", "function_to_apply", "truncation", "pool",
    "candidate_labels", "hypothesis_template", "multi_label", "aggregation_strategy", "ignore_labels", "stride", "targets",
    "return_timestamps", "chunk_length_s", "max_answer_len", "max_seq_len", "doc_stride", "src_lang", "tgt_lang",
}  # fmt: skip
GENERATION = {
    "max_new_tokens", "min_new_tokens", "max_length", "min_length", "num_beams", "do_sample", "temperature", "top_k", "top_p",
    "length_penalty", "repetition_penalty", "no_repeat_ngram_size", "early_stopping", "language", "task",
}  # fmt: skip
GENERATION_KEYS = ("generate_kwargs", "generate_parameters", "generation_parameters")


def kind_of(task: str) -> str:
    return "translation" if task.startswith("translation_") else ALIASES.get(task, task)


def tasks_of(architecture: str) -> list[str]:
    """Returns the tasks for which transformers lists the class."""
    mappings = require("transformers.models.auto.modeling_auto", "transformers")

    def lists(name: str) -> bool:
        classes = getattr(mappings, f"MODEL_FOR_{name}_MAPPING_NAMES", {}).values()
        return any(architecture in ((one,) if isinstance(one, str) else one) for one in classes)

    return [task for task, (_, names) in TASKS.items() if any(map(lists, names))]


def find_task(directory: pathlib.Path, architecture: str) -> str | None:
    """The model card chooses among the tasks of a class."""
    card = directory / "README.md"
    header = (
        re.match(r"---\s*\n(.*?)\n---", card.read_text(errors="replace"), re.DOTALL)
        if card.exists()
        else None
    )
    tag = re.search(r"^pipeline_tag:\s*[\"']?([\w-]+)", header[1], re.MULTILINE) if header else None
    tasks = tasks_of(architecture)
    return tag[1] if tag and kind_of(tag[1]) in tasks else next(iter(tasks), None)


def read_image(data: bytes) -> Any:
    try:
        image = importlib.import_module("PIL.Image").open(io.BytesIO(data))
        return importlib.import_module("PIL.ImageOps").exif_transpose(image).convert("RGB")
    except (OSError, TypeError) as error:
        raise ValueError(f"cannot read the input image as BYTES of image files: {error}") from error


def read_audio(data: bytes, rate: int) -> Any:
    """Returns the samples of a WAV file that needs no conversion. The pipeline decodes any other file with ffmpeg."""
    try:
        with wave.open(io.BytesIO(data)) as file:
            if (file.getnchannels(), file.getsampwidth(), file.getframerate()) == (1, 2, rate):
                return np.frombuffer(file.readframes(file.getnframes()), "<i2").astype("float32") / 32768
    except (wave.Error, EOFError):
        pass
    return data


def with_encoded_images(result: Any) -> Any:
    """Masks and depth maps become PNG files in base64."""
    if isinstance(result, Mapping):
        return {key: with_encoded_images(item) for key, item in result.items()}
    if isinstance(result, list):
        return [with_encoded_images(item) for item in result]
    if not type(result).__module__.startswith("PIL."):
        return result
    file = io.BytesIO()
    result.save(file, "PNG")
    return base64.b64encode(file.getvalue()).decode()


class Pipeline(BatchModel):
    """A pipeline takes a string for an image or a sound as a path or an address, so it only gets decoded files."""

    def __init__(self, directory: pathlib.Path, task: str, model: Any = None) -> None:
        """`model` is the one in the directory, if it has been loaded."""
        self.task = kind_of(task)
        if self.task not in TASKS:
            sys.exit(f"task must be one of {', '.join(TASKS)}, got {task}; any other task needs a model.py")
        self.input, classes = TASKS[self.task]
        self.generates = self.task == "automatic-speech-recognition" or classes == ["SEQ_TO_SEQ_CAUSAL_LM"]
        if self.task == "question-answering":
            self.pipeline: Any = QuestionAnswering(directory)
        elif classes == ["SEQ_TO_SEQ_CAUSAL_LM"]:
            self.pipeline = TextToText(directory, task)
        else:
            processor = (
                {"tokenizer" if self.input == "text" else "image_processor": str(directory)} if model else {}
            )
            self.pipeline = require("transformers").pipeline(
                self.task, model=model or str(directory), trust_remote_code=False, **processor
            )
        self.INPUTS = dict.fromkeys(
            ("question", "context") if self.input == "question" else (self.input,), ("BYTES", [-1])
        )
        self.OUTPUTS = {"output": ("BYTES", [-1])}

    def describe(self) -> dict[str, Any]:
        return {"unbatched": f"the task {self.task} runs each input alone"}

    def read_options(self, parameters: dict[str, Any]) -> dict[str, Any]:
        options = model_parameters(parameters)
        nested = [options.pop(key) or {} for key in GENERATION_KEYS if self.generates and key in options]
        if not all(isinstance(one, dict) for one in nested):
            raise ValueError("the parameters of the generation must be a JSON object")
        generation = {key: options.pop(key) for key in GENERATION & set(options) if self.generates}
        generation.update(pair for one in nested for pair in one.items())
        if unknown := sorted((set(options) - PARAMETERS) | (set(generation) - GENERATION)):
            allowed = sorted(PARAMETERS | GENERATION if self.generates else PARAMETERS)
            raise ValueError(f"unknown parameter {', '.join(unknown)}; pipelines take {', '.join(allowed)}")
        return {**options, "generate_kwargs": generation} if generation else options

    def run(self, item: Any, parameters: dict[str, Any]) -> Any:
        """The item is a text, a question with its context, the bytes of a file, or the samples of a sound."""
        if self.input == "image":
            item = read_image(item)
        elif self.input == "audio" and isinstance(item, bytes):
            item = read_audio(item, self.pipeline.feature_extractor.sampling_rate)
        try:
            with input_errors():
                return with_encoded_images(self.pipeline(item, **self.read_options(parameters)))
        except (TypeError, require("transformers.pipelines").PipelineException) as error:
            raise ValueError(str(error)) from error

    def read_items(self, inputs: dict[str, Array]) -> list[Any]:
        check_names(inputs, self.INPUTS)
        if self.input == "question":
            questions, contexts = read_texts(inputs, "question"), read_texts(inputs, "context")
            if len(questions) != len(contexts):
                raise ValueError(
                    f"context must have {len(questions)} elements, as question has, got {len(contexts)}"
                )
            return [
                {"question": question, "context": context} for question, context in zip(questions, contexts)
            ]
        if self.input == "audio" and inputs["audio"].dtype.kind == "f":
            return list(np.atleast_2d(inputs["audio"]).astype("float32"))
        if self.input != "text" and inputs[self.input].dtype.kind != "O":
            raise ValueError(
                f"input {self.input} must have the datatype BYTES, with one file in each element"
            )
        return read_texts(inputs, "text") if self.input == "text" else list(inputs[self.input].ravel())

    def predict_batch(self, requests: list[Request]) -> list[dict[str, Any]]:
        return [
            {
                "output": results.json_elements(
                    [self.run(item, parameters) for item in self.read_items(inputs)]
                )
            }
            for inputs, parameters in requests
        ]

    def read_json_item(self, item: Any) -> Any:
        if self.input == "question":
            if isinstance(item, dict) and all(isinstance(item.get(name), str) for name in self.INPUTS):
                return item
            raise ValueError(
                f"inputs must be an object with the strings question and context, got {json.dumps(item)[:100]}"
            )
        if not isinstance(item, str):
            raise ValueError(f"inputs must be a string or an array of strings, got {json.dumps(item)[:100]}")
        try:
            return item if self.input == "text" else base64.b64decode(item, validate=True)
        except binascii.Error as error:
            raise ValueError(f"inputs must be an {self.input} file in base64, got {item[:100]}") from error

    def handle(self, _: Any, request: dict[str, Any]) -> Any:
        if (request["method"], request["path"]) != ("POST", "/"):
            return {
                "error": "no such route; send a POST request with `inputs` to the model's own address"
            }, 404
        if self.input in ("image", "audio") and not request["body"].lstrip().startswith(b"{"):
            return self.run(request["body"], {})
        body = read_object(request["body"])
        inputs, parameters = body.get("inputs"), body.get("parameters") or {}
        if not isinstance(parameters, dict):
            raise ValueError(f"parameters must be a JSON object, got {json.dumps(parameters)[:100]}")
        if isinstance(inputs, list):
            return [self.run(self.read_json_item(item), parameters) for item in inputs]
        return self.run(self.read_json_item(inputs), parameters)


def read_object(body: bytes) -> dict[str, Any]:
    try:
        fields = json.loads(body)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"the body is not valid JSON: {error}") from error
    if not isinstance(fields, dict):
        raise ValueError("the body must be a JSON object")
    return fields
