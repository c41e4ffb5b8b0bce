"""Tiny random models of each architecture, and the base class of the tests that compare Troupe with transformers."""

import functools
import json
import random
import shutil
import subprocess
import unittest
from pathlib import Path

import tokenizers
import torch
import transformers

from support import TOP
from support.ecosystem import EcosystemCase

SMOL = "HuggingFaceTB/SmolLM2-135M-Instruct"
SIZES = {"vocab_size": 264, "hidden_size": 32, "intermediate_size": 48, "num_hidden_layers": 2, "num_attention_heads": 4,
         "num_key_value_heads": 2, "max_position_embeddings": 256, "initializer_range": 0.1, "bos_token_id": 1, "eos_token_id": 2}
LLAMA3_ROPE = {"rope_type": "llama3", "rope_theta": 5e5, "factor": 8.0, "low_freq_factor": 1.0, "high_freq_factor": 4.0, "original_max_position_embeddings": 256 // 2}
YARN_ROPE = {"rope_type": "yarn", "rope_theta": 1e3, "factor": 4.0, "original_max_position_embeddings": 64}
ARCHITECTURES = {
    "llama2": ("llama", {"num_key_value_heads": 4, "attention_bias": True, "mlp_bias": True, "rope_parameters": {"rope_type": "linear", "rope_theta": 1e4, "factor": 2.0}}),
    "llama3": ("llama", {"tie_word_embeddings": True, "pad_token_id": 2, "head_dim": 16, "rope_parameters": LLAMA3_ROPE}),
    "mistral": ("mistral", {"sliding_window": 9}),
    "qwen2": ("qwen2", {"use_sliding_window": True, "sliding_window": 7, "max_window_layers": 1, "rope_parameters": YARN_ROPE}),
    "mixtral": ("mixtral", {"num_local_experts": 4, "num_experts_per_tok": 2}),
}
TEMPLATE = ("{% for message in messages %}<s>{{ message.role }}\n{% if message.role == 'assistant' %}{% generation %}{{ message.content }}</s>{% endgeneration %}"
            "{% else %}{{ message.content }}</s>{% endif %}{% endfor %}{% if add_generation_prompt %}<s>assistant\n{% endif %}")

transformers.logging.disable_progress_bar()
torch.set_num_threads(1)


@functools.cache
def build(project):
    """Returns the build directory of a project that uses the installed Troupe and the wheel's libtorch."""
    directory = Path(shutil.which("troupe")).parents[1]
    if "TROUPE_SANITIZE:STRING=\n" not in (directory / "CMakeCache.txt").read_text():
        raise unittest.SkipTest("a user's project cannot link a sanitized Troupe")
    return Path(subprocess.run([TOP / "tools/lib/build_with_wheel", directory, TOP / project], stdout=subprocess.PIPE, text=True, check=True).stdout.strip())


def make_tokenizer():
    names = ["<pad>", "<s>", "</s>", *sorted(tokenizers.pre_tokenizers.ByteLevel.alphabet())]
    backend = tokenizers.Tokenizer(tokenizers.models.BPE({name: index for index, name in enumerate(names)}, []))
    backend.pre_tokenizer = tokenizers.pre_tokenizers.ByteLevel(add_prefix_space=False)
    backend.decoder = tokenizers.decoders.ByteLevel()
    return transformers.PreTrainedTokenizerFast(tokenizer_object=backend, pad_token="<pad>", bos_token="<s>", eos_token="</s>", chat_template=TEMPLATE)


def load(directory, dtype=torch.float32):
    model, problems = transformers.AutoModelForCausalLM.from_pretrained(directory, dtype=dtype, output_loading_info=True)
    assert not any(problems.values()), problems
    return model


def make_chats(count):
    generator = random.Random(count)
    arguments = [generator.choices(["red", "green", "blue", "a", "longer phrase"], k=generator.randint(1, 6)) for _ in range(count)]
    return [[{"role": "user", "content": f"{index} {' '.join(some)}"}, {"role": "assistant", "content": " ".join(reversed(some))}] for index, some in enumerate(arguments)]


class ModelCase(EcosystemCase):
    def save_model(self, name, **changes):
        """Returns a directory with sharded weights, in which the biases and norms are random too."""
        model_type, options = ARCHITECTURES[name]
        torch.manual_seed(0)
        model = transformers.AutoModelForCausalLM.from_config(transformers.AutoConfig.for_model(model_type, **(SIZES | options | changes)))
        for parameter in model.parameters():
            if parameter.dim() == 1:
                parameter.data += 0.1 * torch.randn_like(parameter)
        model.save_pretrained(self.work / name, max_shard_size="40KB")
        make_tokenizer().save_pretrained(self.work / name)
        return self.work / name

    def write_chats(self, name, chats):
        (self.work / name).write_text("".join(json.dumps({"messages": messages}) + "\n" for messages in chats))
