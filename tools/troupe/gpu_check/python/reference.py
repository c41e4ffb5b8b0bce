"""The PyTorch side of the training in `troupe gpu-check`.

reference.py create DEVICE RECORDS         writes a random Llama to base/, and conversations of many lengths to train.jsonl
reference.py train DEVICE STEPS WARMUP LR  trains it as one rank of DistributedDataParallel, and writes reference.json
"""

import json
import os
import random
import sys
import time
from pathlib import Path

import tokenizers
import torch
import transformers

SIZES = {
    "cuda": {
        "hidden_size": 2048,
        "intermediate_size": 5632,
        "num_hidden_layers": 8,
        "num_attention_heads": 16,
        "num_key_value_heads": 8,
    },
    "cpu": {
        "hidden_size": 128,
        "intermediate_size": 256,
        "num_hidden_layers": 2,
        "num_attention_heads": 4,
        "num_key_value_heads": 2,
    },
}
MAX_WORDS = {"cuda": 100, "cpu": 20}
TEMPLATE = (
    "{% for message in messages %}<s>{{ message.role }}\n{{ message.content }}</s>{% endfor %}"
    "{% if add_generation_prompt %}<s>assistant\n{% endif %}"
)


def create(device: str, records: int) -> None:
    names = ["<pad>", "<s>", "</s>", *sorted(tokenizers.pre_tokenizers.ByteLevel.alphabet())]
    backend = tokenizers.Tokenizer(
        tokenizers.models.BPE({name: index for index, name in enumerate(names)}, [])
    )
    backend.pre_tokenizer = tokenizers.pre_tokenizers.ByteLevel(add_prefix_space=False)
    backend.decoder = tokenizers.decoders.ByteLevel()
    special = {"pad_token": "<pad>", "bos_token": "<s>", "eos_token": "</s>"}
    transformers.PreTrainedTokenizerFast(
        tokenizer_object=backend, chat_template=TEMPLATE, **special
    ).save_pretrained("base")
    torch.manual_seed(0)
    transformers.LlamaForCausalLM(
        transformers.LlamaConfig(vocab_size=len(names) + 5, **SIZES[device])
    ).save_pretrained("base")
    generator = random.Random(0)
    with open("train.jsonl", "w", encoding="utf-8") as file:
        for _ in range(records):
            words = generator.choices(["red", "blue", "a", "gray"], k=generator.randint(1, MAX_WORDS[device]))
            turns = {"user": words, "assistant": words[::-1]}
            print(
                json.dumps(
                    {"messages": [{"role": role, "content": " ".join(text)} for role, text in turns.items()]}
                ),
                file=file,
            )


def train(kind: str, steps: int, warmup_steps: int, lr: float) -> None:
    """Each batch has all records, so their order does not matter."""
    device = torch.device("cuda", int(os.environ["LOCAL_RANK"])) if kind == "cuda" else torch.device("cpu")
    if kind == "cuda":
        torch.cuda.set_device(device)
    torch.distributed.init_process_group("nccl" if kind == "cuda" else "gloo")
    rank, ranks = torch.distributed.get_rank(), torch.distributed.get_world_size()
    tokenizer = transformers.AutoTokenizer.from_pretrained("base")
    chats = [
        json.loads(line)["messages"] for line in Path("train.jsonl").read_text(encoding="utf-8").splitlines()
    ]
    rows = [
        torch.tensor(tokenizer.apply_chat_template(chat, return_dict=True)["input_ids"]) for chat in chats
    ]
    targets = sum(len(row) - 1 for row in rows)
    labels = torch.nn.utils.rnn.pad_sequence(rows[rank::ranks], batch_first=True, padding_value=-100).to(
        device
    )
    model = transformers.AutoModelForCausalLM.from_pretrained("base", dtype=torch.float32).to(device).train()
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.AdamW(model.parameters(), lr=lr, weight_decay=0, fused=True)
    schedule = transformers.get_constant_schedule_with_warmup(optimizer, warmup_steps)
    results = []
    for _ in range(steps):
        begin = time.monotonic()
        with torch.autocast(kind, torch.bfloat16, enabled=kind == "cuda"):
            loss = parallel(
                input_ids=labels.clamp(min=0), labels=labels, num_items_in_batch=targets, use_cache=False
            ).loss
        (loss * ranks).backward()
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        schedule.step()
        optimizer.zero_grad()
        total = loss.detach()
        torch.distributed.all_reduce(total)
        results.append({"loss": total.item(), "seconds": time.monotonic() - begin})
    if rank == 0:
        Path("reference.json").write_text(json.dumps(results), encoding="utf-8")
    torch.distributed.destroy_process_group()


if __name__ == "__main__":
    transformers.logging.disable_progress_bar()
    if sys.argv[1] == "create":
        create(sys.argv[2], int(sys.argv[3]))
    else:
        train(sys.argv[2], int(sys.argv[3]), int(sys.argv[4]), float(sys.argv[5]))
