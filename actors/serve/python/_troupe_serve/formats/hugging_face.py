"""Directories of transformers and sentence-transformers: classification and embeddings."""

from __future__ import annotations

import importlib.util
import io
import json
import pathlib
import sys
from typing import Any

from ..environment import require
from ..tensors import Array
from .library import LibraryModel, check_names, decode, input_errors
from .pytorch import name_outputs, to_tensor

POOLING_KEYS = {"pooling_mode_cls_token": "cls", "pooling_mode_max_tokens": "max", "pooling_mode_mean_tokens": "mean"}
# Heads that embedding models are often saved with. Only the encoder below them is loaded.
PRETRAINING_HEADS = ("ForMaskedLM", "ForPreTraining")


def read_json(file: pathlib.Path) -> Any:
    return json.loads(file.read_text(encoding="utf-8-sig")) if file.exists() else {}


def read_texts(inputs: dict[str, Array], name: str) -> list[str]:
    array = inputs[name]
    if array.ndim == 0 or array.shape[1:] not in ((), (1,)) or array.size == 0:
        raise ValueError(f"input {name} must have the shape [N] or [N,1] with N >= 1, got {list(array.shape)}")
    return list(decode(name, array).ravel())


def check_parameters(parameters: dict[str, Any], known: tuple[str, ...]) -> dict[str, Any]:
    if unknown := set(parameters) - set(known):
        raise ValueError(f"unknown parameter {', '.join(sorted(unknown))}; this model takes {', '.join(known) or 'none'}")
    return parameters


def check_length(tokens: int, maximum: int) -> None:
    if tokens > maximum:
        raise ValueError(f"a text has {tokens} tokens, but the maximum is {maximum}; shorten it, or set the parameter truncation to true")


class Transformer(LibraryModel):
    """A request has either text or an image, or the tensors that the model's forward() takes, such as input_ids."""

    def __init__(self, directory: pathlib.Path, auto_class: str) -> None:
        self.torch, self.transformers = require("torch"), require("transformers")
        self.directory, self.device = directory, "cuda" if self.torch.cuda.is_available() else "cpu"
        auto = getattr(self.transformers, auto_class)
        self.model, report = auto.from_pretrained(directory, output_loading_info=True, trust_remote_code=False)
        # transformers fills missing weights with random numbers. Encoders for embeddings do not use their pooler.
        missing = sorted(key for key in report["missing_keys"] if auto_class != "AutoModel" or "pooler" not in key)
        if missing:
            sys.exit(f"the weights of {type(self.model).__name__} lack {len(missing)} tensors, such as {missing[0]}")
        self.model.to(self.device).eval()
        self.config = self.model.config
        self.takes_text = self.model.main_input_name == "input_ids"
        if self.takes_text:
            self.tokenizer = self.transformers.AutoTokenizer.from_pretrained(directory)
            self.max_length = min(self.tokenizer.model_max_length, getattr(self.config, "max_position_embeddings", sys.maxsize))
            self.INPUTS = {"text": ("BYTES", [-1])}
        elif self.model.main_input_name == "pixel_values":
            size = getattr(self.config, "image_size", None)
            sides = [size, size] if isinstance(size, int) else [-1, -1]
            self.INPUTS = {"pixel_values": ("FP32", [-1, getattr(self.config, "num_channels", 3), *sides])}
        else:
            sys.exit(f"{type(self.model).__name__} takes {self.model.main_input_name}, which needs a model.py")
        self.image_processor: Any = None

    def tokenize(self, inputs: dict[str, Array], truncation: bool) -> Any:
        check_names(inputs, ["text"], ["text_pair"])
        texts = [read_texts(inputs, name) for name in ("text", "text_pair") if name in inputs]
        limit = {"truncation": True, "max_length": self.max_length} if truncation else {}
        tokens = self.tokenizer(*texts, padding=len(texts[0]) > 1, return_tensors="pt", **limit)
        check_length(tokens["input_ids"].shape[1], self.max_length)
        return tokens

    def read_images(self, inputs: dict[str, Array]) -> Any:
        check_names(inputs, ["image"])
        try:
            pillow = importlib.import_module("PIL.Image")
            self.image_processor = self.image_processor or self.transformers.AutoImageProcessor.from_pretrained(self.directory)
            upright = importlib.import_module("PIL.ImageOps").exif_transpose
            images = [upright(pillow.open(io.BytesIO(data))).convert("RGB") for data in inputs["image"].ravel()]
        except (OSError, TypeError) as error:
            raise ValueError(f"cannot read the input image as BYTES of image files: {error}") from error
        return self.image_processor(images, return_tensors="pt")

    def encode(self, inputs: dict[str, Array], *, truncation: bool = False) -> dict[str, Any]:
        if self.takes_text and "input_ids" not in inputs:
            tensors = self.tokenize(inputs, truncation)
        elif not self.takes_text and "image" in inputs:
            tensors = self.read_images(inputs)
        else:
            optional = ("attention_mask", "token_type_ids", "position_ids") if self.takes_text else ()
            check_names(inputs, [self.model.main_input_name], optional)
            tensors = {name: to_tensor(self.torch, name, array, self.device) for name, array in inputs.items()}
        return {name: tensor.to(self.device, self.model.dtype if name == "pixel_values" else None) for name, tensor in tensors.items()}

    def forward(self, tensors: dict[str, Any]) -> Any:
        with self.torch.inference_mode(), input_errors():
            return self.model(**tensors)


class Classifier(Transformer):
    """The scores are those of the text-classification and image-classification pipelines."""

    def __init__(self, directory: pathlib.Path, auto_class: str) -> None:
        super().__init__(directory, auto_class)
        scores = ("FP32", [-1, self.config.num_labels])
        self.OUTPUTS = {"logits": scores, "scores": scores, "label": ("BYTES", [-1]), "score": ("FP32", [-1])}

    def predict(self, _: Any, inputs: dict[str, Array], parameters: dict[str, Any]) -> dict[str, Any]:
        truncation = check_parameters(parameters, ("truncation",)).get("truncation", False)
        logits = self.forward(self.encode(inputs, truncation=truncation)).logits.float()
        problem = getattr(self.config, "problem_type", None)
        if problem == "regression":
            scores = logits
        elif problem == "multi_label_classification" or self.config.num_labels == 1:
            scores = logits.sigmoid()
        else:
            scores = logits.softmax(-1)
        best, indices = scores.max(-1)
        return {"logits": logits, "scores": scores, "label": [self.config.id2label[index] for index in indices.tolist()], "score": best}


class TokenClassifier(Transformer):
    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__(directory, "AutoModelForTokenClassification")
        texts = ("BYTES", [-1])
        self.OUTPUTS = {"logits": ("FP32", [-1, -1, self.config.num_labels]), "attention_mask": ("INT64", [-1, -1]), "tokens": texts}

    def predict(self, _: Any, inputs: dict[str, Array], parameters: dict[str, Any]) -> dict[str, Any]:
        tensors = self.encode(inputs, truncation=check_parameters(parameters, ("truncation",)).get("truncation", False))
        logits = self.forward(tensors).logits.float()
        mask = tensors.get("attention_mask", self.torch.ones_like(tensors["input_ids"]))
        tokens = []
        for ids, labels, is_token in zip(tensors["input_ids"], logits.argmax(-1), mask.bool()):
            pairs = zip(self.tokenizer.convert_ids_to_tokens(ids[is_token].tolist()), labels[is_token].tolist())
            tokens.append(json.dumps([{"token": token, "label": self.config.id2label[label]} for token, label in pairs]))
        return {"logits": logits, "attention_mask": mask, "tokens": tokens}


class Encoder(Transformer):
    """Computes embeddings without the package sentence-transformers, for the configurations that only pool and normalize."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.pooling, self.normalizes = "mean", False
        for module in read_json(directory / "modules.json"):
            self.add_module(module["type"].rpartition(".")[2], directory / module["path"])
        settings = read_json(directory / "sentence_bert_config.json")
        shared = read_json(directory / "config_sentence_transformers.json")
        if settings.get("do_lower_case") or shared.get("default_prompt_name") or shared.get("truncate_dim"):
            require("sentence_transformers", "sentence-transformers")
        super().__init__(directory, "AutoModel")
        if self.takes_text:
            self.max_length = settings.get("max_seq_length") or self.max_length
            self.OUTPUTS = {"embedding": ("FP32", [-1, self.config.hidden_size])}

    def add_module(self, kind: str, directory: pathlib.Path) -> None:
        if kind == "Pooling":
            config = read_json(directory / "config.json")
            enabled = [POOLING_KEYS.get(key, key) for key, value in config.items() if key.startswith("pooling_mode_") and value]
            modes = [config["pooling_mode"]] if "pooling_mode" in config else enabled
            if len(modes) == 1 and modes[0] in POOLING_KEYS.values():
                self.pooling = modes[0]
                return
        elif kind in ("Transformer", "Normalize"):
            self.normalizes = kind == "Normalize"
            return
        require("sentence_transformers", "sentence-transformers")

    def predict(self, _: Any, inputs: dict[str, Array], parameters: dict[str, Any]) -> dict[str, Any]:
        check_parameters(parameters, ("truncation", "count_tokens"))
        tensors = self.encode(inputs, truncation=parameters.get("truncation", True))
        result = self.forward(tensors)
        if "text" not in inputs:
            return name_outputs(result)
        states, mask = result.last_hidden_state.float(), tensors["attention_mask"].unsqueeze(-1)
        if self.pooling == "cls":
            pooled = states[:, 0]
        elif self.pooling == "max":
            pooled = states.masked_fill(mask == 0, -self.torch.inf).amax(1)
        else:
            pooled = (states * mask).sum(1) / mask.sum(1).clamp(min=1)
        counts = {"token_count": tensors["attention_mask"].sum(1)} if parameters.get("count_tokens") else {}
        return {"embedding": self.torch.nn.functional.normalize(pooled, dim=1) if self.normalizes else pooled, **counts}


class SentenceEncoder(LibraryModel):
    def __init__(self, directory: pathlib.Path) -> None:
        self.torch = require("torch")
        self.model = require("sentence_transformers", "sentence-transformers").SentenceTransformer(str(directory))
        self.INPUTS = {"text": ("BYTES", [-1])}
        self.OUTPUTS = {"embedding": ("FP32", [-1, self.model.encode([""], show_progress_bar=False).shape[1]])}

    def predict(self, _: Any, inputs: dict[str, Array], parameters: dict[str, Any]) -> dict[str, Any]:
        check_parameters(parameters, ("prompt", "prompt_name", "normalize_embeddings", "truncation", "count_tokens"))
        if "input_ids" in inputs:
            check_names(inputs, ["input_ids"], ["attention_mask", "token_type_ids", "position_ids"])
            tensors = {name: to_tensor(self.torch, name, array, self.model.device) for name, array in inputs.items()}
            with self.torch.inference_mode(), input_errors():
                return name_outputs(self.model[0].auto_model(**tensors))
        check_names(inputs, ["text"])
        texts, truncates, counts_tokens = read_texts(inputs, "text"), parameters.pop("truncation", True), parameters.pop("count_tokens", False)
        counts = self.count_tokens(texts, parameters) if counts_tokens or not truncates else []
        if not truncates:
            check_length(max(counts), self.model.max_seq_length or sys.maxsize)
        embeddings = self.model.encode(texts, show_progress_bar=False, **parameters)
        return {"embedding": embeddings, **({"token_count": self.torch.tensor(counts)} if counts_tokens else {})}

    def count_tokens(self, texts: list[str], parameters: dict[str, Any]) -> list[int]:
        prompt = parameters.get("prompt") or self.model.prompts.get(parameters.get("prompt_name", self.model.default_prompt_name)) or ""
        return [len(self.model.tokenizer.encode(prompt + text)) for text in texts]


def load(directory: pathlib.Path) -> LibraryModel:
    config = read_json(directory / "config.json")
    architecture = (config.get("architectures") or ["Model"])[0]
    for task in ("ForSequenceClassification", "ForImageClassification"):
        if architecture.endswith(task):
            return Classifier(directory, "AutoModel" + task)
    if architecture.endswith("ForTokenClassification"):
        return TokenClassifier(directory)
    has_modules = (directory / "modules.json").exists()
    if has_modules and importlib.util.find_spec("sentence_transformers") is not None:
        return SentenceEncoder(directory)
    is_encoder = architecture.endswith(("Model", *PRETRAINING_HEADS)) and not architecture.endswith("LMHeadModel")
    if not has_modules and (not is_encoder or config.get("is_encoder_decoder")):
        sys.exit(f"the architecture {architecture} needs a model.py; only models for classification and embeddings are served directly")
    return Encoder(directory)
