"""Trains LoRA adapters with transformers and peft, and prints the seconds of each step as JSON.

Usage: finetune_peer.py MODEL TEXT_FILE LENGTH BATCH_SIZE STEPS"""

import json
import sys
import time
from pathlib import Path

import peft
import torch
import transformers

name, path = sys.argv[1:3]
length, batch_size, steps = map(int, sys.argv[3:])
tokenizer = transformers.AutoTokenizer.from_pretrained(name)
rows = tokenizer(
    Path(path).read_text().splitlines()[:batch_size], truncation=True, max_length=length, return_tensors="pt"
)["input_ids"]
model = transformers.AutoModelForCausalLM.from_pretrained(name, dtype=torch.float32, use_cache=False)
model = peft.get_peft_model(model, peft.LoraConfig(r=8, lora_alpha=16, target_modules="all-linear")).train()
trainable = [parameter for parameter in model.parameters() if parameter.requires_grad]
optimizer = torch.optim.AdamW(trainable, lr=2e-4, weight_decay=0, fused=True)
seconds = []
for _ in range(steps):
    start = time.perf_counter()
    loss = model(input_ids=rows, labels=rows).loss
    loss.backward()
    torch.nn.utils.clip_grad_norm_(trainable, 1.0)
    optimizer.step()
    optimizer.zero_grad()
    seconds.append(time.perf_counter() - start)
print(json.dumps(seconds))
