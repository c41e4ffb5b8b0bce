"""Token rows from `troupe data prepare`, compared with transformers; Parquet output; and batch inference with MiniLM."""

import gzip
import json
import os
import random
import signal
import sys

from support.ecosystem import EcosystemCase, needs_model, slow
from support.packages import import_file
from support.waiting import wait_until

SMOLLM = "HuggingFaceTB/SmolLM2-135M-Instruct"
MINILM = "sentence-transformers/all-MiniLM-L6-v2"
# SmolLM2's template does not mark the assistant's turns. This one renders the same text, and marks them.
MARKED_TEMPLATE = (
    "{% for message in messages %}{% if loop.first and message.role != 'system' %}"
    "{{ '<|im_start|>system\nYou are a helpful AI assistant named SmolLM, trained by Hugging Face<|im_end|>\n' }}{% endif %}"
    "{{ '<|im_start|>' + message.role + '\n' }}{% if message.role == 'assistant' %}"
    "{% generation %}{{ message.content + '<|im_end|>\n' }}{% endgeneration %}"
    "{% else %}{{ message.content + '<|im_end|>\n' }}{% endif %}{% endfor %}"
)
ODD_TEXTS = [
    "  two  spaces\tand\r\nlines \n\n",
    "Caf\u00e9 cafe\u0301 \uff21\ufb01 \u0130stanbul 12345.678",
    "\u6f22\u5b57\u3068\u30ab\u30ca \ud55c\uae00 \u0e44\u0e17\u0e22 \u0645\u0631\u062d\u0628\u0627 \U0001f468\u200d\U0001f469",
    "special <|endoftext|> <|im_end|> [SEP] [MASK] </s> <mask> <extra_id_0> tokens",
    "newer letters \U00031350's \U0002ebf0's \u180e\u1820",
]
EMBEDDER = """
import os
from sentence_transformers import SentenceTransformer

class Embedder:
    def __init__(self, model):
        self.model = SentenceTransformer(model, device="cpu")

    def __call__(self, batch):
        with open("workers", "a") as file:
            print(os.getppid(), file=file)
        return {"vector": self.model.encode(batch["text"], batch_size=128, show_progress_bar=False)}
"""


def paragraphs(count):
    with gzip.open("/usr/share/dictd/gcide.dict.dz") as file:
        found = [text for text in file.read(3_000_000).decode("latin-1").split("\n\n") if text.strip()]
    return random.Random(1).sample(found, count)


def conversations(count):
    chance = random.Random(2)
    texts = [text[:150] for text in paragraphs(300)] + ODD_TEXTS * 10
    for _ in range(count):
        roles = ["system"] * chance.randint(0, 1) + ["user", "assistant"] * chance.randint(1, 3)
        yield [{"role": role, "content": chance.choice(texts)} for role in roles]


class DataCase(EcosystemCase):
    def write_table(self, name, records):
        import pyarrow
        from pyarrow import parquet

        (self.work / name).parent.mkdir(parents=True, exist_ok=True)
        parquet.write_table(pyarrow.Table.from_pylist(records), self.work / name)

    def start_pipeline(self, **pipeline):
        (self.work / "pipeline.yaml").write_text(json.dumps(pipeline))
        return self.start("troupe", "data", "prepare", "pipeline.yaml")

    def prepare(self, **pipeline):
        """Returns the exported splits by name."""
        self.messages = self.finish(self.start_pipeline(**pipeline))
        self.call("troupe", "data", "export", "pipeline", "exported", "--overwrite")
        troupe_data = import_file("actors/data/python/troupe_data.py")
        return {path.stem: troupe_data.TokenDataset(path) for path in self.work.glob("exported/*.rows")}

    def assert_rows(self, dataset, expected, key="input_ids"):
        self.assertEqual(len(dataset), len(expected))
        for index, values in enumerate(expected):
            row = dataset.row(index)
            self.assertEqual(
                row[key][row["attention_mask"] == 1].astype(int).tolist(), values, f"{key} of row {index}"
            )


class Tokenizers(DataCase):
    def check_texts(self, model, append_eos=False):
        from transformers import AutoTokenizer

        tokenizer = AutoTokenizer.from_pretrained(model)
        texts = ODD_TEXTS + paragraphs(1000)
        self.write_table("in.parquet", [{"label": i, "body": text} for i, text in enumerate(texts)])
        options = {"tokenizer": model, "length": 96, "text": "body", "keep": "label"}
        dataset = self.prepare(input="in.parquet", tokenize=options)["train"]
        expected = tokenizer(texts, truncation=True, max_length=96)["input_ids"]
        self.assert_rows(dataset, [(ids + [tokenizer.eos_token_id] * append_eos)[:96] for ids in expected])
        self.assertEqual([item["label"] for item in dataset], list(range(len(texts))))
        self.assertIn("truncated", self.messages)
        return tokenizer, texts

    def check_bare_file(self, tokenizer, texts):
        """Without the model's configuration, special tokens in a text are ordinary text."""
        backend = tokenizer.backend_tokenizer
        backend.save(str(self.work / "bare.json"))
        backend.no_truncation()
        backend.encode_special_tokens = True
        dataset = self.prepare(
            input="in.parquet", tokenize={"tokenizer": "bare.json", "length": 8192, "text": "body"}
        )["train"]
        self.assert_rows(dataset, [encoding.ids for encoding in backend.encode_batch(texts)])

    @needs_model("openai-community/gpt2")
    def test_gpt2(self):
        self.check_texts("openai-community/gpt2", append_eos=True)

    @needs_model(SMOLLM)
    def test_smollm2(self):
        self.check_texts(SMOLLM, append_eos=True)

    @needs_model("google-bert/bert-base-uncased")
    def test_bert(self):
        self.check_bare_file(*self.check_texts("google-bert/bert-base-uncased"))

    @needs_model("google-t5/t5-small")
    def test_t5(self):
        self.check_bare_file(*self.check_texts("google-t5/t5-small"))

    @needs_model("FacebookAI/xlm-roberta-base")
    def test_xlm_roberta(self):
        self.check_bare_file(*self.check_texts("FacebookAI/xlm-roberta-base"))


class Chat(DataCase):
    def marked(self, tokenizer, chats, **options):
        return tokenizer.apply_chat_template(
            chats, chat_template=MARKED_TEMPLATE, return_assistant_tokens_mask=True, **options
        )

    @needs_model(SMOLLM)
    def test_a_dataset_directory_with_the_template_of_smollm2(self):
        from transformers import AutoTokenizer

        tokenizer = AutoTokenizer.from_pretrained(SMOLLM)
        chats = list(conversations(400))
        for name, some in (
            ("train-00000-of-00002", chats[:200]),
            ("train-00001-of-00002", chats[200:350]),
            ("test-00000-of-00001", chats[350:]),
        ):
            self.write_table(f"set/data/{name}.parquet", [{"source": "x", "messages": chat} for chat in some])
        (self.work / "set/README.md").write_text("---\nlicense: mit\n---\n")
        splits = self.prepare(input="set", tokenize={"tokenizer": SMOLLM, "length": 1024})
        for split, some in (("train", chats[:350]), ("test", chats[350:])):
            self.assert_rows(splits[split], tokenizer.apply_chat_template(some)["input_ids"])
            self.assert_rows(splits[split], self.marked(tokenizer, some)["assistant_masks"], "loss_mask")

        options = {"tokenizer": SMOLLM, "length": 80, "chat_template": MARKED_TEMPLATE}
        dataset = self.prepare(input="set", tokenize=options)["test"]
        cut = self.marked(tokenizer, chats[350:], truncation=True, max_length=80)
        for key, name in (("input_ids", "input_ids"), ("loss_mask", "assistant_masks")):
            self.assert_rows(
                dataset,
                [values for values, mask in zip(cut[name], cut["assistant_masks"], strict=True) if any(mask)],
                key,
            )
        self.assertIn("dropped because truncation left no token in the loss", self.messages)

    def save_small_tokenizer(self):
        """BPE with byte fallback and a BOS token, as in Llama 2, and a template that drops earlier reasoning."""
        import tokenizers
        from transformers import PreTrainedTokenizerFast

        names = [
            "<unk>",
            "<s>",
            "</s>",
            *(f"<0x{byte:02X}>" for byte in range(256)),
            "\u2581",
            *"abcdefghijklmnopqrstuvwxyz",
            "\u2581a",
        ]
        backend = tokenizers.Tokenizer(
            tokenizers.models.BPE(
                {name: i for i, name in enumerate(names)}, [("\u2581", "a")], byte_fallback=True
            )
        )
        backend.pre_tokenizer = tokenizers.pre_tokenizers.Metaspace(prepend_scheme="never")
        backend.decoder = tokenizers.decoders.Sequence(
            [tokenizers.decoders.Replace("\u2581", " "), tokenizers.decoders.ByteFallback()]
        )
        backend.post_processor = tokenizers.processors.TemplateProcessing(
            "<s> $A", special_tokens=[("<s>", 1)]
        )
        tokenizer = PreTrainedTokenizerFast(tokenizer_object=backend, bos_token="<s>", eos_token="</s>")
        tokenizer.chat_template = (
            "{{ bos_token }}{% for message in messages %}{{ message.role }}:"
            "{% if message.role == 'assistant' and loop.last %}(think){% endif %}{{ message.content + eos_token }}{% endfor %}"
            "{% if add_generation_prompt %}assistant:{% endif %}"
        )
        tokenizer.save_pretrained(self.work / "model")
        return tokenizer

    def test_the_kinds_of_records(self):
        tokenizer = self.save_small_tokenizer()
        turns = [
            {"role": role, "content": content}
            for role, content in (
                ("user", "q"),
                ("assistant", "one \u00e9"),
                ("user", "r"),
                ("assistant", "two"),
            )
        ]
        records = [
            {"messages": turns},
            {"prompt": turns[:3], "completion": turns[3:]},
            {"prompt": "Q:", "completion": " a \U0001f408"},
            {"text": "T a</s>"},
        ]
        records += [{"messages": [{"speaker": "gpt", "value": "x"}]}, {"messages": turns[:1]}]
        (self.work / "in.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))
        dataset = self.prepare(input="in.jsonl", tokenize={"tokenizer": "model", "length": 128})["train"]
        chat = tokenizer.apply_chat_template(turns)["input_ids"]
        self.assert_rows(
            dataset,
            [
                tokenizer.apply_chat_template(turns[:2])["input_ids"],
                chat,
                chat,
                tokenizer("Q: a \U0001f408</s>")["input_ids"],
                tokenizer("T a</s>")["input_ids"],
            ],
        )
        targets = [tokenizer.decode(row["input_ids"][row["loss_mask"]]) for row in map(dataset.row, range(5))]
        self.assertEqual(
            targets,
            ["(think)one \u00e9</s>", "(think)two</s>", "(think)two</s>", " a \U0001f408</s>", "<s>T a</s>"],
        )
        self.assertRegex(
            self.messages,
            "2 malformed records .*in.jsonl:5: .* role and content, got the keys speaker, value",
        )

    @slow
    def test_a_template_that_ends_only_the_conversation_with_eos(self):
        tokenizer = self.save_small_tokenizer()
        template = "{% for turn in messages %}{{ turn.role }}:{{ turn.content + mark }}{% endfor %}{{ 'assistant:' if add_generation_prompt else eos_token }}"
        turns = [
            {"role": role, "content": content}
            for role, content in zip(["user", "assistant"] * 3, "pwqxry", strict=True)
        ]
        turns = [{**turn, "weight": int(turn["content"] != "w")} for turn in turns]
        self.write_table("in.parquet", [{"messages": turns, "chat_template_kwargs": {"mark": ";"}}])
        row = self.prepare(
            input="in.parquet", tokenize={"tokenizer": "model", "length": 64, "chat_template": template}
        )["train"].row(0)
        self.assertEqual(tokenizer.decode(row["input_ids"][row["loss_mask"]]), "x;y;</s>")

    @slow
    def test_packed_rows_give_the_loss_of_separate_conversations(self):
        import torch
        from transformers import LlamaConfig, LlamaForCausalLM

        tokenizer = self.save_small_tokenizer()
        self.write_table(
            "in.parquet",
            [
                {"messages": [{**turn, "content": turn["content"][:9]} for turn in chat]}
                for chat in conversations(40)
            ],
        )
        torch.manual_seed(0)
        sizes = {"hidden_size": 32, "intermediate_size": 32, "num_hidden_layers": 2, "num_attention_heads": 2}
        model = LlamaForCausalLM(
            LlamaConfig(vocab_size=len(tokenizer), initializer_range=0.5, use_cache=False, **sizes)
        )
        losses = []
        for packing in ("none", "best_fit"):
            dataset = self.prepare(
                input="in.parquet", tokenize={"tokenizer": "model", "length": 320, "packing": packing}
            )["train"]
            batches = sys.modules["troupe_data"].RankBatches(len(dataset), len(dataset))
            (batch,) = torch.utils.data.DataLoader(
                dataset, batch_sampler=batches, num_workers=1, multiprocessing_context="fork"
            )
            with torch.no_grad():
                losses.append(model(**batch).loss.item())
        self.assertLess(len(dataset), 20)
        self.assertAlmostEqual(*losses, places=4)


class Parquet(DataCase):
    def test_pyarrow_reads_the_output_back_unchanged(self):
        from pyarrow import parquet

        records = [
            {
                "id": i,
                "messages": chat,
                "meta": {"score": i / 7 if i % 5 else None, "image": bytes([i % 256, 0])},
            }
            for i, chat in enumerate(conversations(500))
        ]
        self.write_table("in.parquet", records)
        self.finish(
            self.start_pipeline(input="in.parquet", output={"directory": "out", "shard_size": "64KiB"})
        )
        self.assertGreater(len(list(self.work.glob("out/*.parquet"))), 1)
        expected, actual = (parquet.read_table(self.work / name) for name in ("in.parquet", "out"))
        self.assertEqual(actual.schema, expected.schema)
        self.assertEqual(actual.to_pylist(), records)


class Inference(DataCase):
    @needs_model(MINILM)
    def test_minilm_embeds_each_record_once_although_a_worker_is_killed(self):
        import numpy
        from pyarrow import parquet
        from sentence_transformers import SentenceTransformer

        model = SentenceTransformer(MINILM, device="cpu")
        arguments = sorted({word for text in paragraphs(500) for word in text.split() if word.isalpha()})
        chance = random.Random(3)
        texts = [" ".join(chance.sample(arguments, 3)) for _ in range(10_000)]
        for shard in range(2):
            self.write_table(
                f"set/{shard}.parquet",
                [{"id": i, "text": texts[i]} for i in range(shard * 5000, shard * 5000 + 5000)],
            )
        (self.work / "embed.py").write_text(EMBEDDER)
        pool = {
            "python": "embed.py:Embedder",
            "arguments": {"model": MINILM},
            "batch_size": 128,
            "concurrency": 2,
        }
        run = self.start_pipeline(
            input="set", steps=[{"map_batches": pool}], output={"directory": "out", "shard_size": "32MiB"}
        )
        log = self.work / "workers"
        wait_until(
            lambda: run.poll() is not None or (log.exists() and len(log.read_text().split()) >= 10),
            "ten batches",
            self.timeout,
        )
        self.assertIsNone(run.poll(), run.output())
        os.kill(int(log.read_text().split()[9]), signal.SIGKILL)
        self.finish(run)
        table = parquet.read_table(self.work / "out")
        self.assertEqual(table["id"].to_pylist(), list(range(10_000)))
        self.assertEqual(table["text"].to_pylist(), texts)
        numpy.testing.assert_allclose(
            numpy.array(table["vector"].to_pylist()), model.encode(texts, batch_size=256), atol=1e-5
        )
