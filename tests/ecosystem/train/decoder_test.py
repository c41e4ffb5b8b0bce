"""The logits of the decoder library, compared with those of transformers."""

import json
import shutil
from pathlib import Path

import huggingface_hub
import numpy
import torch
import transformers

from support.ecosystem import needs_model

from .language_models import ARCHITECTURES, SMOL, ModelCase, build, load


class Logits(ModelCase):
    def assert_same_logits(self, directory, documents):
        """Troupe gets all documents as one packed sequence, and transformers gets one at a time."""
        (self.work / "ids").write_text("".join(" ".join(map(str, ids)) + "\n" for ids in documents))
        self.call(
            build("tests/ecosystem/train/decoder_logits") / "decoder_logits", directory, "ids", "logits"
        )
        model = load(directory)
        with torch.no_grad():
            expected = torch.cat([model(torch.tensor([ids])).logits[0] for ids in documents])
        actual = torch.from_numpy(numpy.fromfile(self.work / "logits", dtype="float32")).view_as(expected)
        print(f"{directory.name}: largest difference {(actual - expected).abs().max():.1e}")
        torch.testing.assert_close(actual, expected, rtol=0, atol=1e-4)

    def test_each_architecture(self):
        for name in ARCHITECTURES:
            with self.subTest(name):
                directory = self.save_model(name)
                self.assert_same_logits(
                    directory, [torch.randint(264, (length,)).tolist() for length in (20, 1, 200, 17, 3, 32)]
                )

    def test_a_config_of_transformers_4(self):
        directory = self.save_model("llama3")
        config = json.loads((directory / "config.json").read_text())
        config["rope_scaling"] = config.pop("rope_parameters")
        config["rope_theta"] = config["rope_scaling"].pop("rope_theta")
        (directory / "config.json").write_text(json.dumps(config))
        self.assert_same_logits(directory, [list(range(100)), list(range(100, 200))])

    def test_the_gemma_3_configs_of_the_hub(self):
        directory = self.save_model("gemma3")
        config = json.loads((directory / "config.json").read_text())
        for key in ("rope_parameters", "layer_types", "tie_word_embeddings"):
            del config[key]
        config |= {
            "rope_scaling": {"rope_type": "linear", "factor": 8.0},
            "rope_local_base_freq": 100,
            "sliding_window_pattern": 2,
        }
        (directory / "config.json").write_text(json.dumps(config))
        self.assert_same_logits(directory, [list(range(100))])

    @needs_model(SMOL)
    def test_smollm2(self):
        directory = self.work / "smollm2"
        directory.symlink_to(
            huggingface_hub.snapshot_download(
                SMOL, allow_patterns=["config.json", "model.safetensors", "tokenizer*"]
            )
        )
        texts = [
            "The capital of France is Paris, and the capital of Italy is Rome.",
            "def add(a, b):\n    return a + b\n",
        ]
        self.assert_same_logits(
            directory, transformers.AutoTokenizer.from_pretrained(directory)(texts)["input_ids"]
        )


class Attention(ModelCase):
    def test_a_gpu_attends_in_one_call_or_falls_back_with_a_warning(self):
        emulator = Path(shutil.which("troupe")).with_name("gpu_emulator")
        if not emulator.exists():
            self.skipTest("the GPU emulator needs the CUDA headers")
        program = build("tests/ecosystem/train/decoder_attention") / "decoder_attention"
        preloaded = f"{emulator}/libcudart.so.13 {emulator}/libnccl.so.2"
        for kernel, calls, warning in (
            ("works", 8, ""),
            ("missing", 0, "only supports Ampere"),
            ("wrong", 0, "its results differ"),
        ):
            with self.subTest(kernel):
                output = self.call(
                    program,
                    kernel,
                    LD_LIBRARY_PATH=str(emulator),
                    LD_PRELOAD=preloaded,
                    CUDA_VISIBLE_DEVICES="0",
                )
                result = json.loads(output.splitlines()[-1])
                self.assertEqual(
                    (result["calls"], result["cudnn"], "warning" in output), (calls, 0, bool(warning)), output
                )
                self.assertLess(result["error"], 0.06)
                self.assertIn(warning, output)
