"""Published training runs, as training files and cluster files that hold only data sheet values.

GPT blocks are replaced by Llama blocks of equal size, and FP8 is planned as bf16. RUNS are those to which the planner's
constants are fitted. CHECKS are further rows of the same sources.
"""

import dataclasses
from typing import Any

# A GPU that is sold with "80 GB" has 80 GiB.
H100 = {
    "gpu_memory": "80GiB",
    "tflops": 989,
    "intra_node_bandwidth": "450GB/s",
    "inter_node_bandwidth": "3.2Tb/s",
}
A100 = {
    "gpu_memory": "80GiB",
    "tflops": 312,
    "intra_node_bandwidth": "300GB/s",
    "inter_node_bandwidth": "1.6Tb/s",
}
H100_94 = H100 | {"gpu_memory": "94GiB"}
RTX_4090 = {"gpu_memory": "24GiB", "tflops": 165}


@dataclasses.dataclass(frozen=True)
class Run:
    source: str
    name: str
    seconds: float
    model: dict[str, Any]
    cluster: dict[str, Any]
    training: dict[str, Any]


def run(
    source,
    name,
    seconds,
    model,
    gpu,
    *,
    gpus,
    rows,
    tokens,
    micro_rows=1,
    recomputes=False,
    lora=None,
    **parallel,
):
    replicas = gpus // (parallel.get("tensor", 1) * parallel.get("pipeline", 1) * parallel.get("context", 1))
    training = {
        "data": {"max_length": tokens},
        "batch_size": rows,
        "precision": "bf16",
        "parallel": {"ranks": gpus, **parallel},
        "gradient_accumulation": rows // replicas // micro_rows,
        "activation_checkpointing": recomputes,
    } | ({"lora": lora} if lora else {})
    cluster = gpu | {"nodes": max(gpus // 8, 1), "gpus_per_node": min(gpus, 8)}
    return Run(
        source,
        f"{name}, {gpus} GPUs, {tokens} tokens",
        seconds,
        model | {"max_position_embeddings": tokens},
        cluster,
        training,
    )


def llama(hidden, inner, layers, heads, key_heads=8, vocabulary=128256):
    return {
        "model_type": "llama",
        "vocab_size": vocabulary,
        "hidden_size": hidden,
        "intermediate_size": inner,
        "num_hidden_layers": layers,
        "num_attention_heads": heads,
        "num_key_value_heads": key_heads,
    }


def gpt(hidden, layers, heads, vocabulary):
    return llama(hidden, hidden * 8 // 3, layers, heads, heads, vocabulary) | {"tie_word_embeddings": True}


LLAMA = {
    "8B": llama(4096, 14336, 32, 32),
    "70B": llama(8192, 28672, 80, 64),
    "405B": llama(16384, 53248, 126, 128),
    "2 13B": llama(5120, 13824, 40, 40, 40, 32000),
    "2 70B": llama(8192, 28672, 80, 64, 8, 32000),
}


def llama_3(gpus, context, rows, tokens, tflops):
    """The Llama 3 Herd of Models (arXiv:2407.21783), table 4. The time counts the masked half of attention as FLOPs."""
    flops = rows * tokens * (6 * 405e9 + 12 * 126 * 16384 * tokens)
    return run(
        "Llama 3",
        "405B",
        flops / (gpus * tflops * 1e12),
        LLAMA["405B"],
        H100,
        gpus=gpus,
        rows=rows,
        tokens=tokens,
        zero=1,
        tensor=8,
        pipeline=16,
        context=context,
        stages_per_rank=8,
        layers_per_stage=[0, *[1] * 126, 0],
    )


def torchtitan(size, gpu, gpus, rows, tokens, tokens_per_gpu_second, micro_rows, recomputes=True, **parallel):
    """pytorch/torchtitan, three versions of docs/performance.md. Selective recomputation counts as full on H100s, and as none on A100s."""
    return run(
        "torchtitan",
        size,
        rows * tokens / gpus / tokens_per_gpu_second,
        LLAMA[size],
        gpu,
        gpus=gpus,
        rows=rows,
        tokens=tokens,
        micro_rows=micro_rows,
        recomputes=recomputes,
        zero=3,
        **parallel,
    )


def megatron(hidden, layers, heads, gpus, rows, tflops, micro_rows=1, **parallel):
    """Narayanan et al. (arXiv:2104.04473), tables 1 and 2, with the FLOPs of equation 3. Table 1 omits the size of a micro-batch.

    The ZeRO 3 rows of table 2 ran with DeepSpeed. Pipelines are planned with 1F1B.
    """
    flops = 96 * rows * 2048 * layers * hidden**2 * (1 + 2048 / (6 * hidden) + 51200 / (16 * layers * hidden))
    return run(
        "DeepSpeed" if parallel.get("zero") else "Megatron-LM",
        f"{12 * layers * hidden**2 / 1e9:.0f}B",
        flops / (gpus * tflops * 1e12),
        gpt(hidden, layers, heads, 51200),
        A100,
        gpus=gpus,
        rows=rows,
        tokens=2048,
        micro_rows=micro_rows,
        recomputes=True,
        **parallel,
    )


def llm_foundry(size, gpu, tokens, gpus, micro_rows, rows, tokens_per_second, recomputes):
    """mosaicml/llm-foundry, scripts/train/benchmarking/README.md."""
    shape = {
        "1B": (2048, 24, 16),
        "3B": (2560, 32, 20),
        "7B": (4096, 32, 32),
        "13B": (5120, 40, 40),
        "30B": (7168, 48, 56),
        "70B": (8192, 80, 64),
    }[size]
    return run(
        "llm-foundry",
        size,
        rows * tokens / tokens_per_second,
        gpt(*shape, 50368),
        gpu,
        gpus=gpus,
        rows=rows,
        tokens=tokens,
        micro_rows=micro_rows,
        recomputes=recomputes,
        zero=3,
    )


def torchtune(size, gpu, gpus, tokens_per_second):
    """pytorch/torchtune, README.md, "Memory and training speed"."""
    return run(
        "torchtune",
        f"{size} with LoRA",
        gpus * 4096 / tokens_per_second,
        LLAMA[size],
        gpu,
        gpus=gpus,
        rows=2 * gpus,
        tokens=2048,
        micro_rows=2,
        recomputes=True,
        lora={"rank": 8},
        zero=3 if gpus > 1 else 0,
    )


def moe_zoo(seconds, **settings):
    """yanring/Megatron-MoE-ModelZoo, best_practice/qwen3/readme.md.

    These runs divide attention between two ranks, but keep each expert whole and route half of a row from each rank.
    In Troupe, that is `context: 2`, because `tensor` also divides the experts.
    """
    model = llama(4096, 1536, 94, 64, 4, 151936) | {
        "model_type": "mixtral",
        "head_dim": 128,
        "num_local_experts": 128,
        "num_experts_per_tok": 8,
    }
    return run(
        "Megatron MoE",
        "Qwen 3 235B",
        seconds,
        model,
        H100,
        gpus=256,
        rows=2048,
        tokens=4096,
        context=2,
        **settings,
    )


RUNS = [
    llama_3(8192, 1, 2048, 8192, 430),
    llama_3(16384, 1, 2048, 8192, 400),
    llama_3(16384, 16, 128, 131072, 380),
    torchtitan("8B", H100_94, 8, 16, 8192, 5762, 2),
    torchtitan("8B", H100_94, 128, 256, 8192, 5605, 2),
    torchtitan("8B", H100_94, 8, 8, 32768, 3890, 1),
    torchtitan("8B", H100_94, 8, 1, 262144, 548, 1, context=8),
    torchtitan("70B", H100_94, 256, 512, 8192, 829, 16, tensor=8),
    torchtitan("405B", H100_94, 128, 32, 8192, 109, 2, tensor=8),
    torchtitan("8B", A100, 64, 64, 8192, 2973, 1, recomputes=False),
    torchtitan("70B", A100, 64, 64, 8192, 331, 1),
    megatron(2304, 24, 24, 32, 512, 137),
    megatron(6144, 40, 48, 256, 1024, 135, tensor=8),
    megatron(10240, 60, 80, 1024, 1792, 140, tensor=8, pipeline=4),
    megatron(12288, 80, 96, 1536, 2304, 148, tensor=8, pipeline=8),
    megatron(20480, 105, 128, 2520, 2520, 163, tensor=8, pipeline=35),
    megatron(25600, 128, 160, 3072, 3072, 163, tensor=8, pipeline=64),
    megatron(12288, 96, 96, 384, 1536, 144, 4, zero=3),
    megatron(12288, 96, 96, 768, 1536, 88, 2, zero=3),
    megatron(12288, 96, 96, 1536, 1536, 44, 1, zero=3),
    llm_foundry("70B", H100, 2048, 64, 8, 2048, 66523, True),
    llm_foundry("70B", H100, 2048, 32, 2, 1024, 28242, True),
    llm_foundry("30B", H100, 8192, 8, 1, 168, 11072, True),
    llm_foundry("30B", H100, 2048, 32, 14, 1344, 73860, True),
    llm_foundry("30B", H100, 2048, 8, 3, 504, 16022, True),
    llm_foundry("13B", H100, 2048, 64, 2, 128, 307209, False),
    llm_foundry("13B", H100, 4096, 8, 10, 240, 37740, True),
    llm_foundry("7B", H100, 65536, 8, 1, 16, 15654, True),
    llm_foundry("7B", H100, 8192, 8, 8, 128, 55481, True),
    llm_foundry("7B", H100, 2048, 8, 6, 48, 85144, False),
    llm_foundry("3B", H100, 2048, 64, 6, 1152, 1441663, False),
    llm_foundry("1B", H100, 2048, 8, 14, 112, 363645, False),
    torchtune("70B", A100, 8, 3497),
    torchtune("8B", RTX_4090, 1, 3083),
    moe_zoo(24.2, zero=1, expert=8, pipeline=32, stages_per_rank=3, layers_per_stage=[0, *[1] * 94, 0]),
    moe_zoo(19.7, zero=1, expert=32, pipeline=8, stages_per_rank=4, layers_per_stage=[2, *[3] * 30, 2]),
    moe_zoo(17.6, zero=3, expert=8, micro_rows=4, recomputes=True),
]

CHECKS = [
    torchtitan("8B", H100_94, 8, 4, 65536, 2540, 1, context=2),
    torchtitan("8B", H100_94, 8, 2, 131072, 1071, 1, context=4),
    torchtitan("2 13B", A100, 64, 128, 4096, 2162, 2, recomputes=False),
    torchtitan("2 70B", A100, 64, 128, 4096, 353, 2),
    megatron(3072, 30, 32, 64, 512, 138, tensor=2),
    megatron(4096, 36, 32, 128, 512, 142, tensor=4),
    megatron(8192, 48, 64, 512, 1536, 138, tensor=8, pipeline=2),
    megatron(16384, 96, 128, 1920, 2160, 155, tensor=8, pipeline=16),
    megatron(12288, 96, 96, 384, 1536, 153, tensor=8, pipeline=12),
    megatron(12288, 96, 96, 1536, 1536, 141, tensor=8, pipeline=12),
    megatron(20480, 105, 128, 640, 2560, 138, 4, zero=3),
    megatron(20480, 105, 128, 1120, 2240, 98, 2, zero=3),
    megatron(20480, 105, 128, 2240, 2240, 48, 1, zero=3),
    llm_foundry("13B", H100, 32768, 8, 1, 24, 15812, True),
    llm_foundry("3B", H100, 512, 8, 40, 1920, 223721, False),
    llm_foundry("1B", H100, 16384, 8, 2, 64, 157194, False),
    llm_foundry("70B", A100, 2048, 64, 8, 2048, 26274, True),
    llm_foundry("13B", A100, 2048, 8, 2, 48, 18097, False),
    llm_foundry("7B", A100, 65536, 8, 1, 16, 8108, True),
    llm_foundry("7B", A100, 4096, 8, 16, 256, 29472, True),
    llm_foundry("3B", A100, 8192, 8, 3, 144, 61567, False),
    llm_foundry("1B", A100, 2048, 8, 14, 448, 164109, False),
]

# Troupe needs more memory for these than the published software did; see "Published runs" in docs/design/parallelism.md.
TOO_LARGE = [run for run in RUNS + CHECKS if run.name.startswith("528B, 640 GPUs")]
