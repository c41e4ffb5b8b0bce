"""Tiny random models of each architecture, and the base class of the tests that compare Troupe with transformers."""

import copy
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
SIZES = {
    "vocab_size": 264,
    "hidden_size": 32,
    "intermediate_size": 48,
    "num_hidden_layers": 2,
    "num_attention_heads": 4,
    "num_key_value_heads": 2,
    "max_position_embeddings": 256,
    "initializer_range": 0.1,
    "bos_token_id": 1,
    "eos_token_id": 2,
}
LLAMA3_ROPE = {
    "rope_type": "llama3",
    "rope_theta": 5e5,
    "factor": 8.0,
    "low_freq_factor": 1.0,
    "high_freq_factor": 4.0,
    "original_max_position_embeddings": 256 // 2,
}
YARN_ROPE = {"rope_type": "yarn", "rope_theta": 1e3, "factor": 4.0, "original_max_position_embeddings": 64}
GEMMA3_ROPE = {
    "full_attention": {"rope_type": "linear", "rope_theta": 1e5, "factor": 8.0},
    "sliding_attention": {"rope_type": "default", "rope_theta": 1e2},
}
LONG_ROPE = {
    "rope_type": "longrope",
    "rope_theta": 1e4,
    "partial_rotary_factor": 0.75,
    "short_factor": [1.0, 1.5, 2.0],
    "long_factor": [2.0, 5.0, 9.0],
    "original_max_position_embeddings": 128,
}
ARCHITECTURES = {
    "llama2": (
        "llama",
        {
            "num_key_value_heads": 4,
            "attention_bias": True,
            "mlp_bias": True,
            "rope_parameters": {"rope_type": "linear", "rope_theta": 1e4, "factor": 2.0},
        },
    ),
    "llama3": (
        "llama",
        {"tie_word_embeddings": True, "pad_token_id": 2, "head_dim": 16, "rope_parameters": LLAMA3_ROPE},
    ),
    "mistral": ("mistral", {"sliding_window": 9}),
    "qwen2": (
        "qwen2",
        {
            "use_sliding_window": True,
            "sliding_window": 7,
            "max_window_layers": 1,
            "rope_parameters": YARN_ROPE,
        },
    ),
    "mixtral": ("mixtral", {"num_local_experts": 4, "num_experts_per_tok": 2}),
    "ministral": (
        "ministral",
        {"head_dim": 8, "sliding_window": 9, "layer_types": ["full_attention", "sliding_attention"]},
    ),
    "qwen3": ("qwen3", {"head_dim": 16, "tie_word_embeddings": True, "attention_bias": True}),
    "qwen3_moe": (
        "qwen3_moe",
        {"num_experts": 4, "num_experts_per_tok": 2, "moe_intermediate_size": 24, "norm_topk_prob": False},
    ),
    "gemma2": (
        "gemma2",
        {
            "head_dim": 16,
            "sliding_window": 9,
            "query_pre_attn_scalar": 5,
            "attn_logit_softcapping": 1.5,
            "final_logit_softcapping": 4.0,
        },
    ),
    "gemma3": (
        "gemma3_text",
        {
            "head_dim": 16,
            "sliding_window": 9,
            "query_pre_attn_scalar": 12,
            "layer_types": ["sliding_attention", "full_attention"],
            "rope_parameters": GEMMA3_ROPE,
        },
    ),
    "phi3": ("phi3", {"pad_token_id": 2, "sliding_window": 11}),
    "phi4": (
        "phi3",
        {
            "pad_token_id": 2,
            "tie_word_embeddings": True,
            "original_max_position_embeddings": 128,
            "rope_parameters": LONG_ROPE,
        },
    ),
    "smollm3": (
        "smollm3",
        {"pad_token_id": None, "no_rope_layer_interval": 2, "use_sliding_window": True, "sliding_window": 9},
    ),
    "olmo2": ("olmo2", {}),
    "granite": (
        "granite",
        {
            "embedding_multiplier": 3.0,
            "logits_scaling": 0.5,
            "residual_multiplier": 0.4,
            "attention_multiplier": 0.2,
            "tie_word_embeddings": True,
        },
    ),
}
TEMPLATE = (
    "{% for message in messages %}<s>{{ message.role }}\n{% if message.role == 'assistant' %}{% generation %}{{ message.content }}</s>{% endgeneration %}"
    "{% else %}{{ message.content }}</s>{% endif %}{% endfor %}{% if add_generation_prompt %}<s>assistant\n{% endif %}"
)

transformers.logging.disable_progress_bar()
torch.set_num_threads(1)


@functools.cache
def build(project):
    """Returns the build directory of a project that uses the installed Troupe and the wheel's libtorch."""
    directory = Path(shutil.which("troupe")).parents[1]
    if "TROUPE_SANITIZE:STRING=\n" not in (directory / "CMakeCache.txt").read_text():
        raise unittest.SkipTest("a user's project cannot link a sanitized Troupe")
    return Path(
        subprocess.run(
            [TOP / "tools/lib/build_with_wheel", directory, TOP / project],
            stdout=subprocess.PIPE,
            text=True,
            check=True,
        ).stdout.strip()
    )


def make_tokenizer():
    names = ["<pad>", "<s>", "</s>", *sorted(tokenizers.pre_tokenizers.ByteLevel.alphabet())]
    backend = tokenizers.Tokenizer(
        tokenizers.models.BPE({name: index for index, name in enumerate(names)}, [])
    )
    backend.pre_tokenizer = tokenizers.pre_tokenizers.ByteLevel(add_prefix_space=False)
    backend.decoder = tokenizers.decoders.ByteLevel()
    return transformers.PreTrainedTokenizerFast(
        tokenizer_object=backend, pad_token="<pad>", bos_token="<s>", eos_token="</s>", chat_template=TEMPLATE
    )


def load(directory, dtype=torch.float32):
    """The fused attention of transformers ignores the cap of Gemma 2."""
    attention = "eager" if transformers.AutoConfig.from_pretrained(directory).model_type == "gemma2" else None
    model, problems = transformers.AutoModelForCausalLM.from_pretrained(
        directory, dtype=dtype, attn_implementation=attention, output_loading_info=True
    )
    assert not any(problems.values()), problems
    return model


def make_chats(count):
    generator = random.Random(count)
    arguments = [
        generator.choices(["red", "green", "blue", "a", "longer phrase"], k=generator.randint(1, 6))
        for _ in range(count)
    ]
    return [
        [
            {"role": "user", "content": f"{index} {' '.join(some)}"},
            {"role": "assistant", "content": " ".join(reversed(some))},
        ]
        for index, some in enumerate(arguments)
    ]


class ModelCase(EcosystemCase):
    def save_model(self, name, **changes):
        """Returns a directory with sharded weights, in which the biases and norms are random too."""
        model_type, options = ARCHITECTURES[name]
        torch.manual_seed(0)
        model = transformers.AutoModelForCausalLM.from_config(
            transformers.AutoConfig.for_model(model_type, **copy.deepcopy(SIZES | options | changes))
        )
        for parameter in model.parameters():
            if parameter.dim() == 1:
                parameter.data += 0.1 * torch.randn_like(parameter)
        model.save_pretrained(self.work / name, max_shard_size="40KB")
        make_tokenizer().save_pretrained(self.work / name)
        return self.work / name

    def write_chats(self, name, chats):
        (self.work / name).write_text(
            "".join(json.dumps({"messages": messages}) + "\n" for messages in chats)
        )
