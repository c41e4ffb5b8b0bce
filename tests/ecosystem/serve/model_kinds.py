"""A small model of each format and task, with a generator of requests and the library's own responses."""

import dataclasses
import json
import pathlib
import shutil
import subprocess
from collections.abc import Callable

import numpy as np

WORDS = "[PAD] [UNK] [CLS] [END] the film was good bad very long and slow but fine not it end".split()
SIZES = {
    "vocab_size": len(WORDS),
    "hidden_size": 16,
    "intermediate_size": 16,
    "num_hidden_layers": 1,
    "num_attention_heads": 2,
}


@dataclasses.dataclass
class Kind:
    request: Callable  # Takes a generator of random numbers, and returns the inputs.
    library: Callable  # Takes the inputs, and returns the outputs that are compared.
    refusal: str = ""  # A part of the reason why it cannot be batched.
    file: str = ""  # The file to which a weight can be added.


def sentences(random, count=None):
    return np.array(
        [
            " ".join(random.choice(WORDS[4:], random.integers(1, 30)))
            for _ in range(count or random.integers(1, 4))
        ],
        object,
    )


def texts(random):
    return {"text": sentences(random)}


def matrix(random, name="x"):
    return {name: random.normal(size=(random.integers(1, 4), 3)).astype("float32")}


def onnx_kind(directory, nodes, output_shape, weights, **fields):
    import onnx
    import onnxruntime
    from onnx import helper, numpy_helper

    ports = [
        [helper.make_tensor_value_info(name, onnx.TensorProto.FLOAT, shape)]
        for name, shape in (("x", ["batch", 3]), ("y", output_shape))
    ]
    graph = helper.make_graph(
        [helper.make_node(*node[:3], **dict(node[3:])) for node in nodes], "graph", *ports
    )
    graph.initializer.extend(
        numpy_helper.from_array(np.asarray(value), name) for name, value in weights.items()
    )
    onnx.save(
        helper.make_model(graph, ir_version=8, opset_imports=[helper.make_opsetid("", 14)]),
        directory / "model.onnx",
    )
    session = onnxruntime.InferenceSession(directory / "model.onnx")
    return Kind(**{"request": matrix, **fields}, library=lambda inputs: {"y": session.run(None, inputs)[0]})


def onnx_network(directory):
    return onnx_kind(
        directory, [("MatMul", ["x", "w"], ["y"])], ["batch", 2], {"w": np.float32([[1, 2], [3, 4], [5, 6]])}
    )


def onnx_detector(directory):
    """It finds one value in a row on average, so a batch often has as many results as rows."""
    nodes = [
        ("Greater", ["x", "limit"], ["found"]),
        ("Reshape", ["found", "flat"], ["keep"]),
        ("Compress", ["x", "keep"], ["y"]),
    ]
    return onnx_kind(
        directory,
        nodes,
        ["detections"],
        {"limit": np.float32(0.43), "flat": [-1]},
        refusal="one row for each input row",
    )


def onnx_with_dynamic_quantization(directory):
    nodes = [
        ("DynamicQuantizeLinear", ["x"], ["q", "scale", "zero"]),
        ("DequantizeLinear", ["q", "scale", "zero"], ["y"]),
    ]
    return onnx_kind(directory, nodes, ["batch", 3], {}, refusal="other values")


def exported_network(directory):
    import torch

    network = torch.nn.Sequential(torch.nn.Linear(3, 4), torch.nn.BatchNorm1d(4), torch.nn.Dropout()).eval()
    torch.export.save(
        torch.export.export(network, (torch.ones(2, 3),), dynamic_shapes=({0: torch.export.Dim("batch")},)),
        directory / "model.pt2",
    )
    return Kind(
        lambda random: matrix(random, "input"),
        lambda inputs: {"output": network(torch.from_numpy(inputs["input"])).detach().numpy()},
    )


def scripted_network(directory):
    """Debian's PyTorch can still write TorchScript."""
    import torch

    weight = [[1.0, -2.0, 3.0], [0.5, 0.25, -1.0]]
    script = "import sys, torch; net = torch.nn.Sequential(torch.nn.Linear(3, 2, bias=False), torch.nn.Softmax(1)); "
    script += f"net[0].weight.data = torch.tensor({weight}); torch.jit.script(net).save(sys.argv[1])"
    subprocess.run(["/usr/bin/python3", "-c", script, directory / "model.pt"], check=True)
    return Kind(
        lambda random: matrix(random, "input"),
        lambda inputs: {
            "output": (torch.from_numpy(inputs["input"]) @ torch.tensor(weight).T).softmax(1).numpy()
        },
    )


def dense_network(directory):
    import torch

    network = torch.nn.Sequential(
        torch.nn.Linear(3, 20), torch.nn.ReLU(), torch.nn.Linear(20, 2), torch.nn.Softmax(1)
    ).requires_grad_(False)
    layers = [
        {"inputs": 3, "outputs": 20, "activation": "relu"},
        {"inputs": 20, "outputs": 2, "activation": "softmax"},
    ]
    header = f"troupe dense 1\n{json.dumps({'input': 'x', 'output': 'y', 'layers': layers})}\n"
    (directory / "model.dense").write_bytes(
        header.encode() + b"".join(values.numpy().T.tobytes() for values in network.parameters())
    )
    return Kind(matrix, lambda inputs: {"y": network(torch.from_numpy(inputs["x"])).numpy()})


def own_code_in_a_program(directory):
    shutil.copy(shutil.which("snippet_model"), directory / "model")
    return Kind(
        lambda random: {"x": random.normal(size=(random.integers(1, 4), 4)).astype("float32")},
        lambda inputs: {"scaled": 2 * inputs["x"]},
    )


def xgboost_ranker(directory):
    import xgboost

    random = np.random.default_rng(0)
    x = random.normal(size=(200, 3))
    y, groups = (x[:, 0] + random.normal(size=200) > 0).astype(int), np.arange(100) // 10
    ranker = xgboost.XGBRanker(n_estimators=50, early_stopping_rounds=5)
    ranker.fit(
        x[:100], y[:100], qid=groups, eval_set=[(x[100:], y[100:])], eval_qid=[groups], verbose=False
    ).save_model(directory / "model.json")
    return Kind(
        lambda random: matrix(random, "input"), lambda inputs: {"output": ranker.predict(inputs["input"])}
    )


def text_pipeline(directory):
    import joblib
    from sklearn import feature_extraction, linear_model, pipeline

    model = pipeline.make_pipeline(
        feature_extraction.text.TfidfVectorizer(encoding="latin-1"), linear_model.LogisticRegression()
    )
    joblib.dump(
        model.fit(["good schön", "bad", "slow film"], ["yes", "no", "rather not"]), directory / "model.joblib"
    )
    return Kind(
        lambda random: {"input": sentences(random) + " schön"},
        lambda inputs: {
            "output": model.predict(inputs["input"]),
            "probabilities": model.predict_proba(inputs["input"]),
        },
    )


def mixed_table(directory):
    """The matrix has the numbers as text."""
    import joblib
    import pandas
    from sklearn import compose, linear_model, pipeline, preprocessing

    table = pandas.DataFrame({"store": [1, 2, 1, 2], "day": ["Mon", "Mon", "Tue", "Tue"]})
    encoder = compose.make_column_transformer(
        (preprocessing.OneHotEncoder(handle_unknown="ignore"), ["store", "day"])
    )
    model = pipeline.make_pipeline(encoder, linear_model.LinearRegression()).fit(table, [10, 90, 20, 70])
    joblib.dump(model, directory / "model.joblib")
    return Kind(
        lambda random: {
            "input": table.sample(random.integers(1, 4), random_state=random).astype(str).to_numpy(object)
        },
        lambda inputs: {
            "output": model.predict(
                pandas.DataFrame(inputs["input"], columns=table.columns).astype({"store": int})
            )
        },
    )


def own_code_with_ragged_rows(directory):
    (directory / "model.py").write_text(
        "def predict(model, inputs): return [[len(word) for word in row[0].split()] for row in inputs['text']]"
    )
    return Kind(
        lambda random: {"text": sentences(random, 1)[None]},
        lambda inputs: {"output": np.array([[len(word) for word in inputs["text"][0, 0].split()]])},
        refusal="an output is",
    )


def save_transformer(directory, class_name, *, padding_side="right", pad_token="[PAD]", **settings):
    import tokenizers
    import torch
    import transformers

    torch.manual_seed(0)
    model_class = getattr(transformers, class_name)
    model = model_class(
        model_class.config_class(**SIZES, max_position_embeddings=128, initializer_range=0.5, **settings)
    ).eval()
    inner = tokenizers.Tokenizer(
        tokenizers.models.WordLevel({word: index for index, word in enumerate(WORDS)}, "[UNK]")
    )
    inner.pre_tokenizer = tokenizers.pre_tokenizers.Whitespace()
    inner.post_processor = tokenizers.processors.TemplateProcessing(
        "[CLS] $A", "[CLS] $A [END] $B", [("[CLS]", 2), ("[END]", 3)]
    )
    tokenizer = transformers.PreTrainedTokenizerFast(
        tokenizer_object=inner, pad_token=pad_token, padding_side=padding_side, model_max_length=128
    )
    model.save_pretrained(directory)
    tokenizer.save_pretrained(directory)

    @torch.no_grad()
    def run(*text, **options):
        return model(**tokenizer(*text, return_tensors="pt", **options))

    return run


def classifier(class_name, refusal="", **settings):
    def create(directory):
        run = save_transformer(directory, class_name, **settings)
        return Kind(
            texts,
            lambda inputs: {"logits": np.concatenate([run(text).logits for text in inputs["text"]])},
            refusal,
            "model.safetensors",
        )

    return create


def token_classifier(directory):
    run = save_transformer(directory, "BertForTokenClassification")
    return Kind(
        texts,
        lambda inputs: {"logits": run(list(inputs["text"]), padding=True).logits.numpy()},
        file="model.safetensors",
    )


def encoder_without_padding_token(directory):
    run = save_transformer(directory, "BertModel", pad_token=None)

    def library(inputs):
        return {"embedding": np.concatenate([run(text).last_hidden_state.mean(1) for text in inputs["text"]])}

    return Kind(texts, library, "padded", "model.safetensors")


def sentence_model_in_a_subdirectory(directory):
    import sentence_transformers

    save_transformer(directory / "0_Transformer", "BertForMaskedLM")
    (directory / "1_Pooling").mkdir()
    (directory / "1_Pooling" / "config.json").write_text(
        '{"word_embedding_dimension": 16, "pooling_mode_cls_token": true}'
    )
    kinds = enumerate(("Transformer", "Pooling", "Normalize"))
    modules = [
        {"idx": i, "name": str(i), "path": f"{i}_{kind}", "type": f"sentence_transformers.models.{kind}"}
        for i, kind in kinds
    ]
    (directory / "modules.json").write_text(json.dumps(modules))
    model = sentence_transformers.SentenceTransformer(str(directory))
    return Kind(
        texts,
        lambda inputs: {"embedding": model.encode(list(inputs["text"]))},
        file="0_Transformer/model.safetensors",
    )


def cross_encoder(directory):
    import sentence_transformers

    base = directory.with_name(directory.name + "_base")
    save_transformer(base, "BertForSequenceClassification", num_labels=1)
    model = sentence_transformers.CrossEncoder(str(base))
    model.save(str(directory), create_model_card=False)

    def pairs(random):
        first = sentences(random)
        return {"text": first, "text_pair": sentences(random, len(first))}

    return Kind(
        pairs,
        lambda inputs: {"score": model.predict(list(zip(inputs["text"], inputs["text_pair"])))},
        file="model.safetensors",
    )


def image_classifier(directory):
    import torch
    import transformers

    model = transformers.ResNetForImageClassification(
        transformers.ResNetConfig(embedding_size=4, hidden_sizes=[4], depths=[1])
    ).eval()
    model.save_pretrained(directory)
    return Kind(
        lambda random: {
            "pixel_values": random.normal(
                size=(random.integers(1, 3), 3, 16, random.choice([16, 24]))
            ).astype("float32")
        },
        lambda inputs: {"logits": model(torch.from_numpy(inputs["pixel_values"])).logits.detach().numpy()},
        file="model.safetensors",
    )


def triton_model(directory):
    (directory / "1").mkdir()
    ports = 'input {name: "x" data_type: TYPE_FP32 dims: 3} output {name: "y" data_type: TYPE_FP32 dims: 2}'
    (directory / "config.pbtxt").write_text(f"max_batch_size: 16 dynamic_batching {{}} {ports}")
    return onnx_network(directory / "1")


KINDS: dict[str, Callable[[pathlib.Path], Kind]] = {
    **{
        kind.__name__: kind
        for kind in (
            onnx_network, onnx_detector, onnx_with_dynamic_quantization, exported_network, xgboost_ranker, text_pipeline, mixed_table,
            own_code_with_ragged_rows, token_classifier, encoder_without_padding_token, sentence_model_in_a_subdirectory, cross_encoder,
            image_classifier, triton_model, scripted_network, dense_network, own_code_in_a_program,
        )
    },
    "text_classifier": classifier("BertForSequenceClassification"),
    "classifier_padded_on_the_left": classifier("BertForSequenceClassification", "padded", padding_side="left"),
    "decoder_with_another_padding_token": classifier("LlamaForSequenceClassification", "padded", pad_token_id=3),
    "decoder_without_padding_token": classifier("LlamaForSequenceClassification", "padded"),
}  # fmt: skip
