"""Hugging Face directories, compared with transformers and sentence-transformers."""

import io
import pathlib
import shutil

import numpy as np

from support.ecosystem import needs_model

from . import gateway

MINILM = "sentence-transformers/all-MiniLM-L6-v2"
SENTIMENT = "distilbert/distilbert-base-uncased-finetuned-sst-2-english"
TEXTS = ["A wonderful film.", "Die Hälfte war zu lang, and the rest was worse 😀", ""]


def texts(*strings):
    return np.array(strings, object)


class HuggingFace(gateway.GatewayCase):
    def download(self, name, *more):
        import huggingface_hub

        return pathlib.Path(
            huggingface_hub.snapshot_download(
                name, allow_patterns=["*.json", "*.txt", "model.safetensors", *more]
            )
        )

    @needs_model(MINILM)
    def test_embeddings_with_and_without_sentence_transformers(self):
        import sentence_transformers
        import torch

        directory = self.download(MINILM, "onnx/model.onnx")
        library = sentence_transformers.SentenceTransformer(str(directory))
        sentences = [*TEXTS, "word " * 700]
        hidden = self.work / "hidden"
        hidden.mkdir()
        (hidden / "sitecustomize.py").write_text("import sys\nsys.modules['sentence_transformers'] = None")
        ids = np.array([[101, 7592, 2088, 102]])
        with torch.no_grad():
            states = dict(library[0].auto_model(torch.from_numpy(ids)))
        for settings in ((), (f"env: {{PYTHONPATH: {hidden}}}",)):
            self.assertIn("recognized the directory as huggingface", self.deploy(directory, *settings))
            self.assert_serves(
                {"text": texts(*sentences)}, {"embedding": library.encode(sentences)}, tolerance=1e-6
            )
            self.assert_serves({"input_ids": ids}, states, tolerance=1e-5)
            self.assert_rejects({"text": np.float32([1])}, "BYTES")

    @needs_model(SENTIMENT)
    def test_text_classification(self):
        import torch
        import transformers

        directory = self.download(SENTIMENT)
        self.deploy(directory, "batching: {size: 8}")
        classify = transformers.pipeline("text-classification", model=str(directory))
        best = classify(TEXTS)
        with torch.no_grad():
            logits = classify.model(**classify.tokenizer(TEXTS, padding=True, return_tensors="pt")).logits
        expected = {"logits": logits, "scores": logits.softmax(1), "label": [one["label"] for one in best]}
        self.assert_serves(
            {"text": texts(*TEXTS)},
            {**expected, "score": np.float32([one["score"] for one in best])},
            tolerance=1e-5,
        )
        long = "good " * 600
        self.assert_rejects({"text": texts(long)}, "602 tokens, but the maximum is 512")
        truncated = self.infer("grpc", {"text": texts(long)}, parameters={"truncation": True})
        self.assertAlmostEqual(truncated["score"][0], classify(long, truncation=True)[0]["score"], delta=1e-5)

        shutil.copytree(
            directory, self.work / "bare", ignore=shutil.ignore_patterns("vocab*", "tokenizer*", "onnx")
        )
        self.assertIn("the tokenizer is missing", self.deploy(self.work / "bare", status=1))

    @needs_model("microsoft/resnet-50")
    def test_image_classification(self):
        import PIL.Image
        import transformers

        directory = self.download("microsoft/resnet-50")
        self.deploy(directory)
        image, file = PIL.Image.effect_mandelbrot((300, 200), (-2, -1, 1, 1), 50), io.BytesIO()
        image.save(file, "PNG")
        best = transformers.pipeline("image-classification", model=str(directory))(image)[0]
        for protocol in ("http", "grpc"):
            outputs = self.infer(protocol, {"image": texts(file.getvalue())})
            self.assertEqual(outputs["label"][0].decode(), best["label"])
            self.assertAlmostEqual(outputs["score"][0], best["score"], delta=1e-5)
        self.assert_rejects({"image": texts(b"not an image")}, "cannot read the input image")

    @needs_model(MINILM)
    def test_a_sharded_token_classifier_and_missing_weights(self):
        import torch
        import transformers

        tokenizer = transformers.AutoTokenizer.from_pretrained(MINILM)
        sizes = {"hidden_size": 8, "num_hidden_layers": 1, "num_attention_heads": 1, "intermediate_size": 8}
        model = transformers.BertForTokenClassification(transformers.BertConfig(**sizes, num_labels=3)).eval()
        directory = self.work / "tagger"
        model.save_pretrained(directory, max_shard_size="100KB")
        tokenizer.save_pretrained(directory)
        self.deploy(directory)
        with torch.no_grad():
            logits = model(**tokenizer(TEXTS, padding=True, return_tensors="pt")).logits
        np.testing.assert_allclose(self.infer("grpc", {"text": texts(*TEXTS)})["logits"], logits, atol=1e-6)

        config = directory / "config.json"
        config.write_text(config.read_text().replace("ForTokenClassification", "ForSequenceClassification"))
        self.assertIn("lack 2 tensors, such as bert.pooler", self.deploy(directory, status=1))
        shard = next(directory.glob("model-00001-*"))
        shard.unlink()
        self.assertIn(f"needs {shard.name}, which is missing", self.deploy(directory, status=1))
