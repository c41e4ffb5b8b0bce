"""The routes for reranking and embeddings, compared with sentence-transformers."""

import json
import shutil
import urllib.error
import urllib.request

import numpy as np

from support.ecosystem import TIMEOUT_SECONDS, needs_model

from . import gateway
from .openai_test import MINILM, client_for, download

RERANKER = "cross-encoder/ms-marco-MiniLM-L6-v2"
QUERY = "How many people live in Berlin?"
DOCUMENTS = ["Berlin is known for its museums.", "Berlin has 3.5 million inhabitants.", "Köln 😀"]


class Retrieval(gateway.GatewayCase):
    def post(self, path, status=200, **body):
        try:
            response = urllib.request.urlopen(
                self.address.partition("/v2/")[0] + path, json.dumps(body).encode(), TIMEOUT_SECONDS
            )
        except urllib.error.HTTPError as error:
            response = error
        with response:
            self.assertEqual(response.status, status, answer := json.load(response))
        return answer

    @needs_model(RERANKER)
    def test_reranking(self):
        import sentence_transformers

        library = sentence_transformers.CrossEncoder(str(directory := download(RERANKER)))
        scores = library.predict([(QUERY, document) for document in DOCUMENTS])
        self.deploy(directory, "batching: {size: 2}")
        for path in ("/v1/rerank", "/v2/rerank", "/rerank"):
            results = self.post(path, model="m", query=QUERY, documents=DOCUMENTS, top_n=2)["results"]
            self.assertEqual(
                [(one["index"], one["document"]["text"]) for one in results],
                [(1, DOCUMENTS[1]), (0, DOCUMENTS[0])],
            )
            np.testing.assert_allclose([one["relevance_score"] for one in results], scores[[1, 0]], atol=1e-4)
        data = self.post("/v1/score", model="m", text_1=QUERY, text_2=DOCUMENTS)["data"]
        np.testing.assert_allclose([one["score"] for one in data], scores, atol=1e-4)
        for path, fields, expected in (
            ("/rerank", {}, 1 / (1 + np.exp(-scores))),
            ("/m/rerank", {"raw_scores": True}, scores),
        ):
            results = self.post(path, query=QUERY, texts=DOCUMENTS, **fields)
            np.testing.assert_allclose([one["score"] for one in results], expected[[1, 0, 2]], atol=1e-4)
        long = "Berlin " * 600
        self.assertIn(
            "set truncation", self.post("/v1/rerank", 400, query=QUERY, documents=[long])["error"]["message"]
        )
        for fields, document in (
            ({"truncate_prompt_tokens": -1}, long),
            ({"max_tokens_per_doc": 2}, "Berlin Berlin"),
        ):
            result = self.post("/v2/rerank", query=QUERY, documents=[{"text": long}], **fields)["results"][0]
            self.assertAlmostEqual(result["relevance_score"], library.predict((QUERY, document)), delta=1e-4)

    @needs_model(MINILM)
    def test_embeddings_for_cohere(self):
        import sentence_transformers

        directory = shutil.copytree(download(MINILM), self.work / "model")
        (directory / "config_sentence_transformers.json").write_text(
            json.dumps({"prompts": {"query": "query: ", "passage": "passage: "}})
        )
        library = sentence_transformers.SentenceTransformer(str(directory))
        self.deploy(directory)
        for kind, name in (("search_query", "query"), ("search_document", "passage"), ("clustering", None)):
            expected, asked = (
                library.encode(DOCUMENTS, prompt_name=name),
                {"model": "m", "texts": DOCUMENTS, "input_type": kind},
            )
            np.testing.assert_allclose(
                self.post("/v2/embed", **asked)["embeddings"]["float"], expected, atol=1e-5
            )
            np.testing.assert_allclose(self.post("/v1/embed", **asked)["embeddings"], expected, atol=1e-5)
        long = ["word " * 700]
        answer = self.post(
            "/v1/embed", texts=long, truncate="END", output_dimension=8, embedding_types=["float"]
        )
        np.testing.assert_allclose(
            answer["embeddings"]["float"],
            library.encode(long, truncate_dim=8, normalize_embeddings=True),
            atol=1e-5,
        )
        self.assertEqual((answer["texts"], answer["meta"]["billed_units"]["input_tokens"]), (long, 256))
        np.testing.assert_allclose(
            self.post("/v2/embed", texts=long)["embeddings"]["float"], library.encode(long), atol=1e-5
        )
        self.assertIn(
            "the maximum is 256", self.post("/v2/embed", 400, texts=long, truncate="NONE")["error"]["message"]
        )
        for name, value in (("truncate", "START"), ("embedding_types", ["int8"]), ("images", ["data:"])):
            self.assertEqual(
                self.post("/v2/embed", 400, texts=["a"], **{name: value})["error"]["param"], name
            )

    @needs_model(MINILM)
    def test_embedding_settings(self):
        import sentence_transformers

        library = sentence_transformers.SentenceTransformer(str(directory := download(MINILM)))
        self.deploy(
            directory, "truncation: true", "prompt: 'query: '", "dimensions: 128", "batching: {size: 2}"
        )
        texts = [*DOCUMENTS, "word " * 700]

        def expected(dimensions, prompt="query: "):
            return library.encode(texts, prompt=prompt, truncate_dim=dimensions, normalize_embeddings=True)

        with client_for(self.address.replace("/v2/models/m", "/v1")) as client:
            for options, wanted in (
                ({}, expected(128)),
                ({"dimensions": 32, "extra_body": {"prompt": ""}}, expected(32, "")),
            ):
                response = client.embeddings.create(model="m", input=texts, **options)
                np.testing.assert_allclose([one.embedding for one in response.data], wanted, atol=1e-5)
            self.assertEqual(client.embeddings.create(model="m", input=texts[-1]).usage.prompt_tokens, 256)
        np.testing.assert_allclose(self.post("/embed", inputs=texts), expected(128), atol=1e-5)
        for name, value in (("embed_dtype", "float16"), ("endianness", "big"), ("add_special_tokens", False)):
            self.assertEqual(
                self.post("/v1/embeddings", 400, model="m", input="a", **{name: value})["error"]["param"],
                name,
            )
        self.assertIn(
            "the maximum is 256", self.post("/embed", 400, inputs=texts, truncate=False)["error"]["message"]
        )
        self.assert_serves(
            {"text": np.array(texts[2:], object)},
            {"embedding": expected(128)[2:]},
            tolerance=1e-5,
            parameters={"content_type": "str"},
        )
