"""The base class of the tests of `troupe train`, and the training loop of transformers with which they compare it."""

import json
import re

import torch
import transformers

from support.ecosystem import read_lines

from .language_models import ModelCase, build, make_chats

STEPS = 20
SETTINGS = """
data: {files: [train.jsonl], validation_files: [validation.jsonl], format: chat, max_length: 200}
optimizer: {lr: 3.0e-3, weight_decay: 0.1, warmup_steps: 3, schedule: cosine}
batch_size: 6
steps: 20
output: run
"""


def encode(tokenizer, chats):
    """The targets are all tokens after the generation prompt."""
    rows = []
    for messages in chats:
        ids = tokenizer.apply_chat_template(messages, return_dict=True)["input_ids"]
        prompt = len(
            tokenizer.apply_chat_template(messages[:-1], add_generation_prompt=True, return_dict=True)[
                "input_ids"
            ]
        )
        rows.append((torch.tensor(ids), torch.tensor([-100] * prompt + ids[prompt:])))

    def padded(tensors, value):
        return torch.nn.utils.rnn.pad_sequence(list(tensors), batch_first=True, padding_value=value)

    ids, labels = zip(*rows, strict=True)
    return {
        "input_ids": padded(ids, 0),
        "labels": padded(labels, -100),
        "attention_mask": padded(map(torch.ones_like, ids), 0),
    }


def reference_losses(model, batch, lr, steps=STEPS, epsilon=1e-8):
    trainable = [parameter for parameter in model.parameters() if parameter.requires_grad]
    groups = [
        {"params": [one for one in trainable if (one.dim() > 1) == decays], "weight_decay": 0.1 * decays}
        for decays in (True, False)
    ]
    optimizer = torch.optim.AdamW(groups, lr=lr, eps=epsilon)
    schedule = transformers.get_cosine_schedule_with_warmup(optimizer, 3, steps)
    losses = []
    model.train()
    for _ in range(steps):
        loss = model(**batch).loss
        loss.backward()
        torch.nn.utils.clip_grad_norm_(trainable, 1.0)
        optimizer.step()
        schedule.step()
        optimizer.zero_grad()
        losses.append(loss.item())
    return losses


class FineTuningCase(ModelCase):
    def setUp(self):
        super().setUp()
        self.env["TROUPE_TRAINER"] = str(build("tools/trainer") / "troupe-train")
        self.use_chats(6)
        self.validation = make_chats(5)
        self.write_chats("validation.jsonl", self.validation)
        (self.work / "finetune.yaml").write_text(SETTINGS)

    def use_chats(self, count):
        self.chats = make_chats(count)
        self.write_chats("train.jsonl", self.chats)

    def train(self, *overrides, status=0):
        return self.call("troupe", "train", "finetune.yaml", *overrides, status=status)

    def losses(self, output="run"):
        lines = read_lines(self.work / output / "metrics.jsonl")
        self.assertEqual([line["step"] for line in lines], list(range(1, len(lines) + 1)))
        return [line["loss"] for line in lines]

    def assert_samples_are_those_of(self, model, output):
        tokenizer = transformers.AutoTokenizer.from_pretrained(self.work / "run/model")
        samples = re.findall(r'^  prompt +(".*")\n  (?:answer|cut off) +(".*")$', output, re.MULTILINE)
        self.assertTrue(samples, output)
        for prompt, answer in samples:
            ids = tokenizer(json.loads(prompt), add_special_tokens=False, return_tensors="pt")["input_ids"]
            generated = model.eval().generate(
                ids, attention_mask=torch.ones_like(ids), max_new_tokens=64, do_sample=False
            )
            self.assertEqual(json.loads(answer), tokenizer.decode(generated[0, ids.shape[1] :]))

    def result(self, output="run"):
        return json.loads((self.work / output / "result.json").read_text())
