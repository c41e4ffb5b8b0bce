"""The decoder on a device mesh, compared with one process, which is compared with transformers."""

import itertools
import json
import random
import shutil
from pathlib import Path

import numpy
import torch
from safetensors.torch import load_file
from transformers.models.mixtral.modeling_mixtral import load_balancing_loss_func

from support.ecosystem import slow

from .language_models import ModelCase, build, load

# With one document per micro-batch, some ranks have no tokens, and others have several tiles of ring attention.
LENGTHS = (150, 2, 31, 9, 3, 70, 17, 24)
# Neither the heads, the key heads, the features, the vocabulary nor the layers divide evenly.
UNEVEN = {
    "hidden_size": 36,
    "num_hidden_layers": 5,
    "num_attention_heads": 6,
    "num_key_value_heads": 3,
    "head_dim": 8,
    "intermediate_size": 47,
    "vocab_size": 263,
}
SCHEMES = {
    "data": "",
    "tensor": "tensor=2",
    "pipeline": "pipeline=2 accumulate=2",
    "interleaved": "pipeline=2 chunks=2 accumulate=2",
    "ulysses": "context=2",
    "ring": "context=2 ring=1",
    "flexible": "flexible=1",
    "expert": "expert=2",
}
ALL_FIVE = "ranks=16 tensor=2 pipeline=2 context=2 expert=2 accumulate=2 zero=3 recompute=1"


class MeshCase(ModelCase):
    def setUp(self):
        super().setUp()
        self.program = build("tests/ecosystem/train/parallel_trainee") / "parallel_trainee"
        self.cluster = ["--local", "--cpus", "2"]
        self.write_documents(LENGTHS)

    def write_documents(self, lengths):
        generator = random.Random(1)
        self.documents = [(length // 3, generator.choices(range(263), k=length)) for length in lengths]
        (self.work / "documents.txt").write_text(
            "".join(" ".join(map(str, [first, *tokens])) + "\n" for first, tokens in self.documents)
        )

    def use_emulated_gpus(self):
        emulator = Path(shutil.which("troupe")).parent / "gpu_emulator"
        if not (emulator / "libnccl.so.2").exists():
            self.skipTest("the GPU emulator needs the CUDA headers")
        del self.env["CUDA_VISIBLE_DEVICES"]
        self.env |= {
            "LD_LIBRARY_PATH": str(emulator),
            "TROUPE_EMULATOR_GPUS": "8",
            "NCCL_SOCKET_IFNAME": "lo",
            "TROUPE_EMULATOR_PAUSE_US": "20",
            "LD_PRELOAD": f"{emulator}/libcudart.so.13 {emulator}/libnccl.so.2",
        }
        self.cluster += ["--gpus", "8"]

    def train(self, *runs):
        self.output = self.call("troupe", "run", *self.cluster, self.program, *runs)
        results = [json.loads(line) for line in self.output.splitlines() if line.startswith("{")]
        self.assertEqual(len(results), len(runs), self.output)
        for index, result in enumerate(results):
            if "sizes" in result:
                values = torch.from_numpy(numpy.fromfile(self.work / f"{index}.bin", dtype=numpy.float32))
                result["state"] = dict(
                    zip(result["sizes"], values.split(list(result["sizes"].values())), strict=True)
                )
        return results

    def assert_same(self, result, expected, tolerance=1e-5):
        self.assertNotIn("error", result, result.get("error"))
        steps = expected["steps"][-len(result["steps"]) :]
        for name in ("loss", "grad_norm"):
            torch.testing.assert_close(
                [step[name] for step in result["steps"]],
                [step[name] for step in steps],
                rtol=0,
                atol=tolerance,
            )
        torch.testing.assert_close(result["state"], expected["state"], rtol=0, atol=tolerance)

    def assert_like_one_process(self, common, layouts, tolerance=1e-5):
        expected, *results = self.train(common, *(f"{common} {layout}" for layout in layouts))
        self.assertNotIn("error", expected, expected.get("error"))
        for layout, result in zip(layouts, results, strict=True):
            with self.subTest(f"{common} {layout}"):
                self.assert_same(result, expected, tolerance)
        return results


class Parity(MeshCase):
    def test_one_process_has_the_losses_and_gradients_of_transformers(self):
        model = load(self.save_model("mixtral", **UNEVEN))
        model.set_experts_implementation("eager")
        (result,) = self.train("model=mixtral balance=1")
        for step, lr in zip(result["steps"], (0.1, 1), strict=True):
            total, count = 0, 0
            for first, tokens in self.documents:
                labels = torch.tensor([[-100] * first + tokens[first:]])
                targets = (labels[0, 1:] >= 0).sum()
                output = model(torch.tensor([tokens]), output_router_logits=True)
                total += torch.nn.functional.cross_entropy(
                    output.logits[0, :-1], labels[0, 1:], reduction="sum"
                )
                total += (
                    0.5
                    * targets
                    * torch.stack(
                        [load_balancing_loss_func((logits,), 4, 2) for logits in output.router_logits]
                    ).mean()
                )
                count += targets
            model.zero_grad()
            (total / count).backward()
            self.assertAlmostEqual(step["loss"], (total / count).item(), delta=1e-5)
            self.assertAlmostEqual(
                step["grad_norm"],
                torch.nn.utils.get_total_norm([one.grad for one in model.parameters()]).item(),
                delta=1e-5,
            )
            torch.optim.SGD(model.parameters(), lr=lr).step()
        for name, parameter in model.named_parameters():
            if ".experts." not in name:
                torch.testing.assert_close(
                    result["state"][name.replace(".mlp.", ".block_sparse_moe.")],
                    parameter.data.flatten(),
                    rtol=0,
                    atol=1e-5,
                )

    def test_each_scheme_and_all_but_data_together(self):
        self.save_model("mixtral", **UNEVEN, tie_word_embeddings=True)
        layouts = [f"ranks=2 {SCHEMES[name]}" for name in ("tensor", "interleaved", "ring", "flexible")]
        results = self.assert_like_one_process(
            "model=mixtral balance=1", [*layouts, ALL_FIVE.replace("16", "8")]
        )
        self.assertLessEqual({"groups_of_1", "groups_of_2"}, results[3]["steps"][0].keys())

    @slow
    def test_each_pair_and_all_five(self):
        self.save_model("mixtral", **UNEVEN)
        layouts = [f"ranks=2 {options}" for options in SCHEMES.values()]
        for pair in itertools.combinations(SCHEMES, 2):
            if not set(pair) <= {"pipeline", "interleaved"} and not set(pair) <= {
                "ulysses",
                "ring",
                "flexible",
            }:
                layouts.append(f"ranks=4 {SCHEMES[pair[0]]} {SCHEMES[pair[1]]}")
        self.assert_like_one_process("model=mixtral balance=1", [*layouts, ALL_FIVE])

    @slow
    def test_each_scheme_with_zero_recomputation_lora_and_bf16(self):
        self.save_model("mixtral", **UNEVEN, tie_word_embeddings=True)
        meshes = [f"ranks=4 {options}" for name, options in SCHEMES.items() if name != "data"]
        self.assert_like_one_process(
            "model=mixtral balance=1",
            [f"{mesh} {more}" for mesh in meshes for more in ("zero=1", "zero=2 recompute=1", "zero=3")],
        )
        self.assert_like_one_process(
            "model=mixtral lora=1",
            [f"{mesh} zero={3 * (index % 2)} recompute=1" for index, mesh in enumerate(meshes)],
        )
        # Rounding can change the choice of an expert, so this part uses a dense model.
        self.save_model("llama3", **UNEVEN)
        dense = [f"{mesh} zero={index % 4}" for index, mesh in enumerate(meshes[:-1])]
        self.assert_like_one_process("model=llama3 bf16=1", dense, 5e-2)
        self.assert_like_one_process("model=llama3 bf16=1 lora=1", dense[:2], 5e-2)
        self.assert_like_one_process("model=mixtral bf16=1 steps=1", ["ranks=4 expert=2 zero=3"], 5e-2)

    @slow
    def test_uneven_sizes_biases_windows_and_short_batches(self):
        for name in ("llama2", "llama3", "qwen2"):
            self.save_model(name, **UNEVEN)
        self.assert_like_one_process(
            "model=llama2",
            [
                "ranks=3 tensor=3 accumulate=8",
                "ranks=4 tensor=2 zero=2",
                "ranks=6 tensor=2 pipeline=3 layers=041 accumulate=3",
            ],
        )
        self.assert_like_one_process(
            "model=llama2 lora=1",
            ["ranks=4 tensor=2 pipeline=2 layers=05 accumulate=2", "ranks=4 tensor=2 zero=1"],
        )
        self.assert_like_one_process(
            "model=qwen2",
            [
                "ranks=4 context=4 accumulate=8",
                "ranks=8 context=8",
                "ranks=3 context=3 ring=1 accumulate=8",
                "ranks=6 flexible=1 ring=1 zero=3",
                "ranks=4 tensor=2 context=2 accumulate=8",
            ],
        )
        self.assert_like_one_process(
            "model=llama3 random=1",
            ["ranks=4 tensor=2 pipeline=2", "ranks=5 pipeline=5 accumulate=3", "ranks=4 tensor=2 zero=3"],
        )
        self.save_model("mixtral", **UNEVEN)
        self.assert_like_one_process(
            "model=mixtral balance=1 batch=7 epochs=1",
            ["ranks=4 expert=4 zero=2", "ranks=4 pipeline=2 chunks=2 expert=2 accumulate=3 zero=3"],
        )

    @slow
    def test_each_scheme_through_nccl_on_the_emulator(self):
        self.save_model("mixtral", **UNEVEN, tie_word_embeddings=True)
        (expected,) = self.train("model=mixtral balance=1")
        self.use_emulated_gpus()
        layouts = [f"ranks=2 {options}" for name, options in SCHEMES.items() if name != "data"]
        layouts += [
            "ranks=4 pipeline=4 accumulate=8",
            "ranks=3 context=3 ring=1 accumulate=8",
            ALL_FIVE.replace("16", "8"),
        ]
        for layout, result in zip(
            layouts,
            self.train(*(f"model=mixtral balance=1 gpus=1 {layout}" for layout in layouts)),
            strict=True,
        ):
            with self.subTest(layout):
                self.assert_same(result, expected)
                self.assertGreater(result["steps"][0]["communicators"], 0)


class GpuWork(MeshCase):
    def test_the_host_waits_and_launches_of_a_step(self):
        # The waits of the host, and upper limits of the NCCL launches and the kernels, for one rank and 4 layers.
        expected = {
            "model=llama3 ranks=1": (1, 0, 860),
            "model=llama3 ranks=2 zero=3": (1, 15, 720),
            "model=llama3 ranks=2 tensor=2": (1, 48, 780),
            "model=llama3 ranks=2 context=2 ring=1": (1, 48, 1180),
            "model=mixtral balance=1 ranks=2 expert=2": (5, 30, 1290),
        }
        for name in ("llama3", "mixtral"):
            self.save_model(name, num_hidden_layers=4)
        self.write_documents([32] * 8)
        self.use_emulated_gpus()
        for run, result in zip(
            expected, self.train(*(f"{run} gpus=1 adamw=1 steps=8" for run in expected)), strict=True
        ):
            # A late rank can add launches to a ring, so the least of the steps counts.
            waits, launches, kernels = (
                min(b[name] - a[name] for a, b in itertools.pairwise(result["steps"][1:]))
                for name in ("host_waits", "nccl_launches", "kernels")
            )
            with self.subTest(run):
                self.assertEqual(waits, expected[run][0])
                self.assertLessEqual(launches, expected[run][1])
                self.assertLessEqual(kernels, expected[run][2])


class Traffic(MeshCase):
    @slow
    def test_the_bytes_of_each_scheme_equal_its_formula(self):
        """Each formula gives the elements that one rank sends, for b x s tokens and h features."""
        self.write_documents([24] * 8)
        sizes = {"num_hidden_layers": 4, "num_key_value_heads": 4, "vocab_size": 264}
        parameters = load(self.save_model("mistral", **sizes)).num_parameters()
        self.save_model("qwen2", num_hidden_layers=4)
        self.save_model("mixtral", num_hidden_layers=4, num_experts_per_tok=4)
        tokens, bsh, layers = 8 * 24, 8 * 24 * 32, 4
        outside_blocks = (2 * 264 + 1) * 32
        cases = {
            # The embedding and the output layer each add two operations. The loss adds a number per target.
            "model=mistral ranks=4 tensor=4": (
                "tensor",
                (layers * 10 + 4) * bsh * 3 / 4 + 3 * 8 * 16 + 2 * 2 * 3 / 4,
            ),
            "model=mistral ranks=4 pipeline=4 accumulate=4": ("pipeline", 2 * bsh * 3 / 4),
            "model=mistral ranks=2 pipeline=2 chunks=2 accumulate=4": ("pipeline", 2 * bsh * 3 / 2),
            "model=mistral ranks=4 context=4": ("context", layers * 2 * 4 * bsh * 3 / 4**2),
            "model=qwen2 ranks=2 context=2": ("context", layers * 2 * (2 + 2 * 0.5) * bsh / 2**2),
            # The backward pass sends the keys and values again, and their gradients for one more hop.
            "model=qwen2 ranks=4 context=4 ring=1": ("context", layers * 2 * bsh * 0.5 * (3 + 3 + 4) / 4),
            # Each layer also sends a count of 8 bytes for each expert of another rank.
            "model=mixtral ranks=4 expert=4": (
                "expert",
                layers * (2 * 2 * 4 * (tokens / 4) * 32 * 3 / 4 + 2 * 3),
            ),
            "model=mistral ranks=2 flexible=1 zero=0": ("data", 2 * parameters / 2),
            "model=mistral ranks=4 context=2 zero=2": ("data", 2 * parameters * 3 / 4),
            "model=mistral ranks=4 context=2 zero=3": ("data", (3 * parameters - outside_blocks) * 3 / 4),
        }
        for (run, (dimension, elements)), result in zip(cases.items(), self.train(*cases), strict=True):
            with self.subTest(run):
                ranks = int(run.split()[1].removeprefix("ranks="))
                sent = result["steps"][1][f"bytes_sent/{dimension}"] / ranks / 4
                if "zero=3" in run:
                    # The last two blocks are still gathered when the backward pass begins.
                    self.assertLessEqual(sent, elements * 1.01)
                    self.assertGreater(sent, 2 * parameters * 3 / 4)
                else:
                    # Buckets are padded.
                    self.assertAlmostEqual(
                        sent, elements, delta=0.01 * elements if dimension == "data" else 0
                    )


class Recovery(MeshCase):
    def setUp(self):
        super().setUp()
        self.save_model("mixtral", **UNEVEN, tie_word_embeddings=True)

    def test_a_killed_stage_resumes_and_the_checkpoint_loads_into_another_layout(self):
        common = "model=mixtral adamw=1 batch=4"
        expected, killed, resumed = self.train(
            f"{common} steps=6",
            f"{common} steps=4 dir=run ranks=4 tensor=2 pipeline=2 accumulate=2 kill=3",
            f"{common} steps=6 dir=run ranks=3 tensor=3",
        )
        self.assertEqual((killed["restarts"], len(resumed["steps"])), (1, 2))
        torch.testing.assert_close(
            [step["loss"] for step in killed["steps"]],
            [step["loss"] for step in expected["steps"][:4]],
            rtol=0,
            atol=1e-5,
        )
        self.assert_same(resumed, expected)

    @slow
    def test_a_chain_of_layouts_and_recovery_from_replicas(self):
        common = "model=mixtral adamw=1 batch=4"
        chain = [
            "ranks=4 tensor=2 zero=3",
            "ranks=1",
            "ranks=4 pipeline=2 chunks=2 expert=2 zero=1",
            "ranks=3 context=3 zero=2",
            "ranks=4 tensor=2 expert=2",
            "ranks=2 tensor=2",
        ]
        expected, *results = self.train(
            f"{common} steps=6",
            *(f"{common} steps={index + 1} dir=run {layout}" for index, layout in enumerate(chain)),
        )
        self.assertEqual([len(result["steps"]) for result in results], [1] * 6)
        self.assert_same(results[-1], expected)
        self.call("troupe", "checkpoint", "export", "run", "exported.safetensors")
        torch.testing.assert_close(
            {name: value.flatten() for name, value in load_file(self.work / "exported.safetensors").items()},
            results[-1]["state"],
            rtol=0,
            atol=0,
        )
        (replicated,) = self.train(f"{common} steps=6 dir=second ranks=4 tensor=2 kill=2")
        self.assertNotIn("rolled back", self.output)
        self.assertEqual(replicated["restarts"], 1)
        self.assert_same(replicated, expected)
        # With one micro-batch, the restarted rank's first backward pass mixes its reductions with the model's operations.
        self.assert_same(self.train(f"{common} steps=6 dir=third ranks=2 tensor=2 kill=1")[0], expected)
