"""Usage: train_dpo.py NAME. Runs TRL's DPOTrainer on two ranks, and writes the weights to NAME.pt.

The ranks wait after their fifth step while the file `hold` exists, and create `held`."""

import os
import sys
import tempfile
import time
from pathlib import Path

import torch
from datasets import Dataset
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast, TrainerCallback
from trl import DPOConfig, DPOTrainer

from troupe import train
from troupe.train.huggingface.transformers import ReportCallback, prepare_trainer

WORK = Path.cwd()


class Hold(TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        while state.global_step == 5 and (WORK / "hold").exists():
            (WORK / "held").touch()
            time.sleep(0.01)


def make_model():
    torch.manual_seed(0)
    return LlamaForCausalLM(
        LlamaConfig(
            vocab_size=32, hidden_size=32, intermediate_size=64, num_hidden_layers=1, num_attention_heads=2
        )
    )


def loop():
    words = Tokenizer(
        models.WordLevel(
            {word: index for index, word in enumerate(["<pad>", "</s>", *map(str, range(30))])}, "<pad>"
        )
    )
    words.pre_tokenizer = pre_tokenizers.WhitespaceSplit()
    pairs = Dataset.from_list(
        [{"prompt": f"{a} {a + 1}", "chosen": f" {a + 2} {a + 3}", "rejected": f" {a}"} for a in range(24)]
    )
    config = DPOConfig(
        tempfile.mkdtemp(),
        per_device_train_batch_size=2,
        num_train_epochs=2,
        learning_rate=0.01,
        save_steps=2,
        logging_steps=1,
        use_cpu=True,
        bf16=False,
        report_to=[],
        disable_tqdm=True,
        gradient_checkpointing=False,
    )
    trainer = DPOTrainer(
        make_model(),
        make_model(),
        args=config,
        train_dataset=pairs,
        callbacks=[ReportCallback(), Hold()],
        processing_class=PreTrainedTokenizerFast(tokenizer_object=words, pad_token="<pad>", eos_token="</s>"),
    )
    prepare_trainer(trainer).train()
    return trainer.model.state_dict()


run = train.RunConfig(sys.argv[1], "runs", failure_config=train.FailureConfig(1))
result = train.TorchTrainer(
    loop, scaling_config=train.ScalingConfig(2, placement_strategy="SPREAD"), run_config=run
).fit()
torch.save(
    {"trained": result.return_value, "initial": make_model().state_dict(), "loss": result.metrics["loss"]},
    f"{sys.argv[1]}.pt",
)
print("checkpoints", *sorted(os.listdir(result.path)))
