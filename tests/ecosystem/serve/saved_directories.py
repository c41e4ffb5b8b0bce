"""Saves small models as their libraries do, with a project's usual files beside them.

Usage: python -m serve.saved_directories DIRECTORY NAME...
It writes DIRECTORY/NAME, and in DIRECTORY/NAME.json the requests with the answers of the library. It runs as a process of its
own, because it needs the packages of requirements.txt. The answers of an MLflow model come from MLflow's server instead."""

import base64
import importlib
import io
import json
import pathlib
import shutil
import sys
import wave

import numpy as np

from .model_kinds import SIZES, WORDS, onnx_network, save_transformer

TEXT = "the film was very long and slow but fine"
PROJECT = {
    "README.md": "# A model", "LICENSE": "MIT", "train.py": "", "download_models.py": "", "metadata.json": "{}", "Dockerfile": "",
    "model-settings.json": "{}", "tests/input.json": "{}", "wandb/run-1/files/config.yaml": "", "notebooks/eda.ipynb": "{}",
    "data/train.csv.gz": "", "configs/train.yaml": "",
}  # fmt: skip
VISION = {
    "hidden_size": 16,
    "intermediate_size": 16,
    "num_hidden_layers": 1,
    "num_attention_heads": 2,
    "image_size": 32,
    "patch_size": 16,
}
SEQ2SEQ = {
    "d_model": 16,
    "encoder_layers": 1,
    "decoder_layers": 1,
    "encoder_attention_heads": 2,
    "decoder_attention_heads": 2,
    "encoder_ffn_dim": 16,
    "decoder_ffn_dim": 16,
}
SAVERS = {}


def saver(function):
    SAVERS[function.__name__] = function
    return function


def infer(expected, parameters=None, **inputs):
    """Returns a request of the Open Inference Protocol, with the flat outputs that it must give."""
    datatypes = {"f": "FP64", "i": "INT64", "U": "BYTES", "O": "BYTES"}
    arrays = {name: np.asarray(values) for name, values in inputs.items()}
    tensors = [
        {
            "name": name,
            "datatype": "FP32" if array.dtype == "float32" else datatypes[array.dtype.kind],
            "shape": array.shape,
            "data": array.ravel(),
        }
        for name, array in arrays.items()
    ]
    outputs = {name: np.ravel(values) for name, values in expected.items()}
    return {
        "path": "/v2/models/m/infer",
        "body": {"inputs": tensors, "parameters": parameters or {}},
        "outputs": outputs,
    }


def hub(expected, inputs, **parameters):
    return {"path": "/m", "body": {"inputs": inputs, "parameters": parameters}, "expected": expected}


def invocation(body, content_type="application/json"):
    return {"path": "/invocations", "body": body, "type": content_type}


def table():
    import pandas

    random = np.random.default_rng(0)
    frame = pandas.DataFrame(
        {
            "age": random.normal(size=60),
            "visits": random.integers(0, 9, 60),
            "city": random.choice(["Bern", "Köln"], 60),
        }
    )
    return frame, (frame["age"] + (frame["city"] == "Bern") > 0.5).astype(int)


def table_requests(frame):
    rows = frame[:3]
    return [
        invocation({"dataframe_split": rows.to_dict("split", index=False)}),
        invocation({"dataframe_records": rows.to_dict("records")}),
        invocation({"instances": rows.to_dict("records")}),
        invocation({"inputs": rows.to_dict("list")}),
        invocation(rows.to_csv(index=False), "text/csv"),
    ]


def save_mlflow(flavor, model, directory, **options):
    importlib.import_module(f"mlflow.{flavor}").save_model(
        model, str(directory), pip_requirements=["mlflow"], **options
    )


@saver
def mlflow_scikit_learn(directory):
    from sklearn import compose, linear_model, pipeline, preprocessing

    frame, labels = table()
    encoder = compose.make_column_transformer(
        (preprocessing.OneHotEncoder(), ["city"]), ("passthrough", ["age", "visits"])
    )
    model = pipeline.make_pipeline(encoder, linear_model.LogisticRegression()).fit(frame, labels)
    save_mlflow("sklearn", model, directory, input_example=frame[:2])
    expected = {"output": model.predict(frame), "probabilities": model.predict_proba(frame)}
    wrong = [
        {"dataframe_records": [{"age": 1.5}]},
        {"rows": []},
        "{",
        {"inputs": {"age": [1.5], "visits": [1], "city": ["Paris"]}},
    ]
    refused = [*map(invocation, wrong), invocation("a", "text/plain")]
    return [
        *table_requests(frame),
        *refused,
        infer(expected, **frame),
        infer(expected, input=frame.astype(str).to_numpy()),
    ]


@saver
def mlflow_pickle_without_signature(directory):
    from sklearn import linear_model

    model = linear_model.LogisticRegression().fit([[0, 1], [1, 0], [2, 2]], ["a", "b", "b"])
    save_mlflow(
        "sklearn", model, directory, serialization_format="cloudpickle", pyfunc_predict_fn="predict_proba"
    )
    return [
        invocation({"inputs": [[0.5, 1]]}),
        infer({"output": model.predict_proba([[0.5, 1]])}, input=[[0.5, 1]]),
    ]


@saver
def mlflow_lightgbm(directory):
    import lightgbm

    frame, labels = table()
    frame = frame[["age", "visits"]]
    model = lightgbm.train(
        {"objective": "binary", "min_data_in_leaf": 2, "verbose": -1}, lightgbm.Dataset(frame, labels), 5
    )
    save_mlflow("lightgbm", model, directory, input_example=frame[:2])
    return [*table_requests(frame), infer({"output": model.predict(frame)}, **frame)]


@saver
def mlflow_xgboost(directory):
    import xgboost

    frame, labels = table()
    frame = frame[["age", "visits"]]
    model = xgboost.XGBClassifier(n_estimators=3).fit(frame, labels)
    save_mlflow("xgboost", model, directory, input_example=frame[:2])
    return [
        *table_requests(frame),
        infer({"output": model.predict(frame), "probabilities": model.predict_proba(frame)}, **frame),
    ]


@saver
def mlflow_python_model_with_artifacts_and_parameters(directory):
    import mlflow

    class Scale(mlflow.pyfunc.PythonModel):
        def load_context(self, context):
            self.factors = np.load(context.artifacts["factors"])

        def predict(self, context, model_input, params=None):
            return model_input * self.factors + params["offset"]

    np.save(factors := directory.with_name("factors.npy"), [2.0, 3.0])
    signature = mlflow.models.infer_signature(np.ones((1, 2)), np.ones((1, 2)), {"offset": 0.0})
    mlflow.pyfunc.save_model(
        str(directory),
        python_model=Scale(),
        artifacts={"factors": str(factors)},
        signature=signature,
        pip_requirements=["mlflow"],
    )
    return [
        invocation({"inputs": [[1, 2]], "params": {"offset": 0.5}}),
        infer({"output": [2.5, 6.5]}, {"offset": 0.5}, input=np.float32([[1, 2]])),
    ]


@saver
def mlflow_model_from_code(directory):
    import mlflow

    (code := directory.with_name("code")).mkdir()
    (code / "model.py").write_text(
        "import mlflow\nclass Shout(mlflow.pyfunc.PythonModel):\n"
        "    def predict(self, model_input: list[str], params=None) -> list[str]: return [text.upper() for text in model_input]\n"
        "mlflow.models.set_model(Shout())\n"
    )
    mlflow.pyfunc.save_model(str(directory), python_model=str(code / "model.py"), pip_requirements=["mlflow"])
    return [
        invocation({"inputs": ["a", "ü"]}),
        invocation({"inputs": [1]}),
        infer({"output": ["A", "Ü"]}, input=["a", "ü"]),
    ]


@saver
def mlflow_pytorch(directory):
    import torch

    network, rows = torch.nn.Linear(3, 2).eval(), np.float32([[1, 2, 3], [4, 5, 6]])
    save_mlflow("pytorch", network, directory, input_example=rows)
    return [
        invocation({"inputs": rows}),
        infer({"output": network(torch.from_numpy(rows)).detach()}, input=rows),
    ]


@saver
def mlflow_onnx(directory):
    import onnx

    (source := directory.with_name("onnx_source")).mkdir()
    kind, rows = onnx_network(source), np.float32([[1, 2, 3]])
    save_mlflow("onnx", onnx.load(source / "model.onnx"), directory, input_example={"x": rows})
    return [invocation({"inputs": {"x": rows}}), infer(kind.library({"x": rows}), x=rows)]


@saver
def mlflow_transformers(directory):
    import transformers

    save_transformer(source := directory.with_name("transformers_source"), "BertForSequenceClassification")
    pipeline = transformers.pipeline("text-classification", str(source))
    save_mlflow("transformers", pipeline, directory)
    return [
        invocation({"inputs": [TEXT, "bad"]}),
        infer({name: [value] for name, value in pipeline(TEXT)[0].items()}, input=[TEXT]),
    ]


@saver
def joblib_estimator(directory):
    import joblib
    from sklearn import linear_model

    directory.mkdir()
    joblib.dump(model := linear_model.Ridge().fit([[0], [1]], [0, 2]), directory / "model.joblib")
    joblib.dump({"rmse": 0.5, "columns": ["x"]}, directory / "metrics.pkl")
    return [infer({"output": model.predict([[4.0]])}, input=[[4.0]])]


@saver
def skops_estimator(directory):
    import skops.io
    from sklearn import ensemble

    directory.mkdir()
    frame, labels = table()
    skops.io.dump(
        model := ensemble.RandomForestClassifier(3).fit(frame[["age"]], labels), directory / "model.skops"
    )
    return [infer({"probabilities": model.predict_proba(frame[["age"]])}, age=frame["age"])]


@saver
def lightgbm_text(directory):
    import lightgbm

    directory.mkdir()
    frame, labels = table()
    matrix = frame[["age", "visits"]].to_numpy()
    model = lightgbm.train({"min_data_in_leaf": 2, "verbose": -1}, lightgbm.Dataset(matrix, labels), 5)
    model.save_model(directory / "model.txt")
    return [infer({"output": model.predict(matrix)}, input=matrix)]


@saver
def xgboost_with_missing_categories(directory):
    import pandas
    import xgboost

    directory.mkdir()
    frame, labels = table()
    codes = frame.index % 3 - 1
    frame["visits"], frame["city"] = (
        pandas.Categorical.from_codes(codes, values) for values in ([3, 7], ["Århus", "Évora"])
    )
    model = xgboost.XGBRegressor(n_estimators=5, enable_categorical=True).fit(
        frame, labels + 2 * frame["city"].isna()
    )
    model.save_model(directory / "model.json")
    return [
        infer(
            {"output": model.predict(frame[:1])}, age=frame["age"][:1], visits=[np.nan], city=np.array([None])
        )
    ]


@saver
def onnx_export_with_its_tokenizer(directory):
    save_transformer(directory, "BertModel")
    (directory / "model.safetensors").unlink()
    kind, rows = onnx_network(directory), np.float32([[1, 2, 3]])
    return [infer(kind.library({"x": rows}), x=rows)]


def pipeline_of(directory, task):
    import transformers

    return transformers.pipeline(task, str(directory))


def tag_card(directory, task):
    (directory / "README.md").write_text(f"---\nlicense: mit\npipeline_tag: {task}\n---\n# A model\n")


def trained(directory):
    """Trains a classifier for one step, and leaves a checkpoint."""
    import transformers

    save_transformer(
        base := directory.with_name(directory.name + "_base"), "BertForSequenceClassification", num_labels=3
    )
    model, tokenizer = (
        transformers.AutoModelForSequenceClassification.from_pretrained(base),
        transformers.AutoTokenizer.from_pretrained(base),
    )
    arguments = transformers.TrainingArguments(
        str(directory), max_steps=1, save_steps=1, report_to=[], use_cpu=True
    )
    trainer = transformers.Trainer(
        model, arguments, train_dataset=[{**tokenizer(TEXT), "label": 1}], processing_class=tokenizer
    )
    trainer.train()
    trainer.save_model()
    trainer.save_state()
    return pipeline_of(directory, "text-classification")


@saver
def trainer_output(directory):
    pipeline = trained(directory)
    scores, tokens = pipeline(TEXT, top_k=None), pipeline.tokenizer(TEXT)["input_ids"]
    pair = pipeline({"text": "good", "text_pair": "bad"}, top_k=None)
    probabilities = [one["score"] for one in sorted(scores, key=lambda one: one["label"])]
    classes = {
        "model": "m",
        "data": [{"index": 0, "label": scores[0]["label"], "probs": probabilities, "num_classes": 3}],
        "usage": {"prompt_tokens": len(tokens)},
    }
    words = [
        {"id": 2, "text": "[CLS]", "special": True, "start": None},
        {"id": 1, "text": "für", "start": 0, "stop": 4},
        {"id": 7, "start": 5, "stop": 9},
    ]
    return [
        hub(pipeline(TEXT), TEXT),
        {"path": "/predict", "body": {"inputs": TEXT}, "expected": scores},
        {"path": "/m/predict", "body": {"inputs": [[TEXT], ["good", "bad"]]}, "expected": [scores, pair]},
        {"path": "/classify", "body": {"model": "m", "input": [TEXT]}, "expected": classes},
        {"path": "/tokenize", "body": {"prompt": TEXT}, "expected": {"count": len(tokens), "tokens": tokens}},
        {"path": "/m/tokenize", "body": {"inputs": "für good"}, "expected": [words]},
        {
            "path": "/info",
            "expected": {
                "model_id": "m",
                "max_input_length": 128,
                "model_type": {"classifier": {"label2id": {"LABEL_2": 2}}},
            },
        },
        {"path": "/predict", "body": {"inputs": "good " * 200}, "refusal": "the maximum is 128"},
    ]


@saver
def trainer_checkpoint(directory):
    pipeline = trained(output := directory.with_name("run"))
    shutil.copytree(output / "checkpoint-1", directory)
    return [infer({"score": [pipeline(TEXT)[0]["score"]]}, text=[TEXT])]


@saver
def named_entities_in_several_formats(directory):
    import torch

    save_transformer(directory, "BertForTokenClassification", id2label={0: "O", 1: "B-PER", 2: "I-PER"})
    pipeline = pipeline_of(directory, "ner")
    torch.save(pipeline.model.state_dict(), directory / "pytorch_model.bin")
    (directory / "original").mkdir()
    torch.save(pipeline.model.state_dict(), directory / "original" / "consolidated.00.pth")
    (directory / "onnx").mkdir()
    onnx_network(directory / "onnx")
    assert pipeline(TEXT)
    return [
        hub(pipeline(TEXT), TEXT),
        hub(pipeline(TEXT, aggregation_strategy="simple"), TEXT, aggregation_strategy="simple"),
    ]


@saver
def zero_shot_classification(directory):
    save_transformer(
        directory,
        "BertForSequenceClassification",
        id2label={0: "contradiction", 1: "entailment"},
        label2id={"contradiction": 0, "entailment": 1},
    )
    tag_card(directory, "zero-shot-classification")
    return [
        hub(
            pipeline_of(directory, "zero-shot-classification")(TEXT, ["good", "bad"]),
            TEXT,
            candidate_labels=["good", "bad"],
        )
    ]


@saver
def fill_mask(directory):
    import transformers

    save_transformer(directory, "BertForMaskedLM")
    transformers.AutoTokenizer.from_pretrained(directory, mask_token="[END]").save_pretrained(directory)
    expected = pipeline_of(directory, "fill-mask")("the [END] was good", top_k=2)
    return [
        {"settings": ["task: fill-mask"], **hub(expected, "the [END] was good", top_k=2)},
        {**hub(None, "no mask"), "refusal": "No mask_token"},
    ]


@saver
def question_answering(directory):
    """The answer is the best of all spans of the context, found by trying each."""
    import transformers

    logits = save_transformer(directory, "BertForQuestionAnswering")("it was", TEXT)
    words = TEXT.split()
    start, end = (
        one[0][[0, *range(4, 4 + len(words))]].softmax(0)[1:]
        for one in (logits.start_logits, logits.end_logits)
    )
    transformers.AutoTokenizer.from_pretrained(directory, cls_token="[CLS]").save_pretrained(directory)
    score, answer = max(
        (float(start[i] * end[j]), " ".join(words[i : j + 1]))
        for i in range(len(words))
        for j in range(i, len(words))
    )
    return [hub({"score": score, "answer": answer}, {"question": "it was", "context": TEXT})]


def generated(directory, model, text, **options):
    import transformers

    save_transformer(directory, "BertModel")
    model.eval().save_pretrained(directory)
    tokenizer = transformers.AutoTokenizer.from_pretrained(directory)
    answer = tokenizer.decode(
        model.generate(**tokenizer(text, return_tensors="pt", return_token_type_ids=False), **options)[0],
        skip_special_tokens=True,
    )
    assert answer
    return answer


@saver
def summarization(directory):
    import transformers

    model = transformers.BartForConditionalGeneration(
        transformers.BartConfig(vocab_size=len(WORDS), init_std=1.0, pad_token_id=0, **SEQ2SEQ)
    )
    model.generation_config.update(num_beams=2, min_length=5, max_length=9)
    summary = generated(directory, model, TEXT)
    tag_card(directory, "summarization")
    return [
        hub([{"summary_text": summary}], TEXT),
        infer({"output": [json.dumps([{"summary_text": summary}])]}, text=[TEXT]),
    ]


@saver
def translation(directory):
    import transformers

    sizes = {
        "vocab_size": len(WORDS),
        "d_model": 16,
        "d_kv": 8,
        "d_ff": 16,
        "num_layers": 1,
        "num_heads": 2,
        "decoder_start_token_id": 0,
    }
    model = transformers.T5ForConditionalGeneration(
        transformers.T5Config(**sizes, task_specific_params={"translation_en_to_de": {"prefix": "not "}})
    )
    text = generated(directory, model, "not " + TEXT, max_new_tokens=6, no_repeat_ngram_size=1)
    options = {"max_new_tokens": 6, "generate_parameters": {"no_repeat_ngram_size": 1}}
    return [
        {"settings": ["task: translation_en_to_de"], **hub([{"translation_text": text}], TEXT, **options)},
        {
            **hub(None, TEXT, generate_kwargs={"custom_generate": "name"}),
            "refusal": "unknown parameter custom_generate",
        },
    ]


def sound():
    """Returns the samples, and their WAV file in base64."""
    samples, file = (np.sin(np.arange(8000) ** 1.3 / 50) * 9000).astype("<i2"), io.BytesIO()
    with wave.open(file, "wb") as writer:
        writer.setparams((1, 2, 16000, 0, "NONE", ""))
        writer.writeframes(samples.tobytes())
    return samples.astype("float32") / 32768, base64.b64encode(file.getvalue()).decode()


@saver
def whisper_from_the_hub(directory):
    import huggingface_hub

    huggingface_hub.snapshot_download(
        "openai/whisper-tiny",
        local_dir=directory,
        allow_patterns=["*.json", "*.txt", "*.md", "model.safetensors"],
    )
    samples, file = sound()
    options = {"generate_kwargs": {"max_new_tokens": 4, "num_beams": 1, "language": "en"}}
    return [
        hub(
            pipeline_of(directory, "automatic-speech-recognition")(
                samples, **json.loads(json.dumps(options))
            ),
            file,
            **options,
        )
    ]


@saver
def audio_classification(directory):
    import transformers

    convolutions = {
        "conv_dim": [8],
        "conv_stride": [50],
        "conv_kernel": [50],
        "num_conv_pos_embeddings": 4,
        "num_conv_pos_embedding_groups": 2,
    }
    transformers.Wav2Vec2ForSequenceClassification(
        transformers.Wav2Vec2Config(**SIZES, **convolutions)
    ).save_pretrained(directory)
    transformers.Wav2Vec2FeatureExtractor().save_pretrained(directory)
    samples, file = sound()
    expected = pipeline_of(directory, "audio-classification")(samples)
    return [
        hub(expected, file),
        infer({"output": [json.dumps(expected)]}, audio=[samples]),
        {**hub(None, "sound.wav"), "refusal": "in base64"},
    ]


def picture():
    import PIL.Image

    image, file = PIL.Image.effect_mandelbrot((48, 40), (-2, -1, 1, 1), 50).convert("RGB"), io.BytesIO()
    image.save(file, "PNG")
    return image, base64.b64encode(file.getvalue()).decode()


@saver
def timm_classifier(directory):
    import timm

    model = timm.create_model("test_resnet", num_classes=4).eval()
    for weight in model.parameters():
        weight.data.normal_(std=0.2)
    directory.mkdir()
    timm.models.save_for_hf(model, directory, safe_serialization="both")
    image, file = picture()
    scores = model(
        timm.data.create_transform(**timm.data.resolve_model_data_config(model))(image)[None]
    ).softmax(1)[0]
    return [hub([{"label": f"LABEL_{int(scores.argmax())}", "score": float(scores.max())}], file, top_k=1)]


@saver
def object_detection(directory):
    import transformers

    transformers.YolosForObjectDetection(
        transformers.YolosConfig(**{**VISION, "image_size": [32, 32]}, num_detection_tokens=3)
    ).save_pretrained(directory)
    transformers.YolosImageProcessor(size={"height": 32, "width": 32}).save_pretrained(directory)
    image, file = picture()
    expected = pipeline_of(directory, "object-detection")(image, threshold=0.01)
    assert expected
    return [
        hub(expected, file, threshold=0.01),
        {**hub(None, file, images="image.png"), "refusal": "unknown parameter images"},
    ]


@saver
def segmentation(directory):
    import transformers

    lists = {
        "depths": [1],
        "sr_ratios": [1],
        "hidden_sizes": [8],
        "patch_sizes": [3],
        "strides": [2],
        "num_attention_heads": [1],
        "mlp_ratios": [1],
    }
    transformers.SegformerForSemanticSegmentation(
        transformers.SegformerConfig(num_encoder_blocks=1, decoder_hidden_size=8, **lists)
    ).save_pretrained(directory)
    transformers.SegformerImageProcessor(size={"height": 32, "width": 32}).save_pretrained(directory)
    image, file = picture()
    segments = pipeline_of(directory, "image-segmentation")(image)
    for segment in segments:
        segment["mask"].save(mask := io.BytesIO(), "PNG")
        segment["mask"] = base64.b64encode(mask.getvalue()).decode()
    return [hub(segments, file)]


@saver
def clip(directory):
    import transformers

    save_transformer(directory, "BertModel")
    transformers.CLIPModel(
        transformers.CLIPConfig(
            text_config={**SIZES, "eos_token_id": 2}, vision_config=VISION, projection_dim=8
        )
    ).save_pretrained(directory)
    transformers.CLIPImageProcessor(size={"shortest_edge": 32}, crop_size=32).save_pretrained(directory)
    image, file = picture()
    return [
        hub(
            pipeline_of(directory, "zero-shot-image-classification")(image, ["good", "bad"]),
            file,
            candidate_labels=["good", "bad"],
        )
    ]


def sentence_parts(directory, class_name="BertModel"):
    from sentence_transformers.sentence_transformer import modules

    save_transformer(base := directory.with_name(directory.name + "_base"), class_name)
    return modules, str(base)


def save_sentence_model(directory, *parts):
    import sentence_transformers

    model = sentence_transformers.SentenceTransformer(modules=parts)
    model.save(str(directory), create_model_card=False)
    return [infer({"embedding": model.encode([TEXT, "bad"])}, text=[TEXT, "bad"])]


@saver
def sentence_model_with_a_projection(directory):
    modules, base = sentence_parts(directory)
    requests = save_sentence_model(
        directory,
        modules.Transformer(base),
        modules.Pooling(16, "cls"),
        modules.Dense(16, 4),
        modules.Normalize(),
    )
    return [*requests, {"path": "/info", "expected": {"model_type": {"embedding": {"pooling": "cls"}}}}]


@saver
def sentence_model_with_a_router(directory):
    modules, base = sentence_parts(directory)
    routes = [[modules.Transformer(base), modules.Pooling(16), modules.Dense(16, 4)] for _ in range(2)]
    return save_sentence_model(directory, modules.Router.for_query_document(*routes))


@saver
def static_embeddings(directory):
    import tokenizers

    modules, base = sentence_parts(directory)
    return save_sentence_model(
        directory,
        modules.StaticEmbedding(tokenizers.Tokenizer.from_file(base + "/tokenizer.json"), embedding_dim=4),
    )


@saver
def sparse_encoder(directory):
    import sentence_transformers

    model = sentence_transformers.SparseEncoder(sentence_parts(directory, "BertForMaskedLM")[1])
    model.save(str(directory), create_model_card=False)
    return [infer({"embedding": model.encode([TEXT]).to_dense()}, text=[TEXT])]


@saver
def lora_of_a_classifier(directory):
    import peft
    import transformers

    base = transformers.AutoModelForSequenceClassification.from_pretrained(
        sentence_parts(directory, "BertForSequenceClassification")[1]
    )
    peft.get_peft_model(base, peft.LoraConfig(task_type="SEQ_CLS")).save_pretrained(directory)
    return "merge_and_unload"


@saver
def encoder_with_a_separate_head(directory):
    """SetFit saves such a directory."""
    import joblib
    from sklearn import linear_model

    modules, base = sentence_parts(directory)
    save_sentence_model(directory, modules.Transformer(base), modules.Pooling(16))
    (directory / "head").mkdir()
    joblib.dump(
        linear_model.LogisticRegression().fit(np.eye(16)[:2], [0, 1]), directory / "head" / "model_head.pkl"
    )
    return "served without head/model_head.pkl"


def main(parent, *names):
    import torch

    for name in names:
        torch.manual_seed(0)
        directory = pathlib.Path(parent, name)
        requests = SAVERS[name](directory)
        for file, text in PROJECT.items():
            (directory / file).parent.mkdir(parents=True, exist_ok=True)
            if not (directory / file).exists():
                (directory / file).write_text(text)
        np.save(directory / "tests" / "input.npy", np.ones(3))
        directory.with_suffix(".json").write_text(json.dumps(requests, default=lambda value: value.tolist()))


if __name__ == "__main__":
    main(*sys.argv[1:])
