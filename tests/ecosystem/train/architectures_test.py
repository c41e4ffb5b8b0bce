"""Each architecture trains as in transformers and peft under generated layouts. TROUPE_TEST_SEED selects other layouts."""

import os
import random

import peft
import torch
import transformers

from support.ecosystem import slow

from .finetune_case import FineTuningCase, encode, reference_losses
from .language_models import ARCHITECTURES, SIZES, load, make_tokenizer

SEED = os.environ.get("TROUPE_TEST_SEED", "1")
STEPS = 5
# Each one doubles the ranks.
DIMENSIONS = [
    "zero: 1",
    "zero: 3",
    "tensor: 2",
    "tensor: 2",
    "pipeline: 2",
    "pipeline: 2, stages_per_rank: 2, layers_per_stage: [1, 0, 0, 1]",
    "context: 2",
    "context: 2, attention: ring",
    "context: flexible",
]


def choose_layout(generator, has_experts):
    while True:
        chosen = generator.sample(DIMENSIONS, 2)
        if len({one.split(":")[0] for one in chosen}) == 2:
            break
    if has_experts and not all(one.startswith(("tensor", "pipeline")) for one in chosen):
        chosen.append("expert: 2")
    return (
        f"parallel={{ranks: 4, {', '.join(chosen)}}}",
        f"activation_checkpointing={generator.random() < 0.3}",
    )


class Architectures(FineTuningCase):
    def save_adapter(self, base, trained_tokens):
        """Returns peft's model, whose adapter is not zero."""
        model = load(base)
        layers = {name.rsplit(".")[-1] for name, _ in model.named_modules() if name.endswith("_proj")}
        tokens = {"embed_tokens": trained_tokens} | (
            {} if model.config.tie_word_embeddings else {"lm_head": trained_tokens}
        )
        config = peft.LoraConfig(
            r=4,
            lora_alpha=12,
            target_modules=rf".*({'|'.join(layers)})",
            trainable_token_indices=tokens if trained_tokens else None,
        )
        model = peft.get_peft_model(model, config)
        for name, parameter in model.named_parameters():
            if "lora_B" in name or "tokens_delta" in name:
                parameter.data += 0.05 * torch.randn_like(parameter)
        model.save_pretrained(self.work / "initial", save_embedding_layers=False)
        return model

    def assert_parity(self, name, uses_lora):
        generator = random.Random(f"{SEED} {name} {uses_lora}")
        base = self.save_model(name)
        layout = choose_layout(generator, "num_experts_per_tok" in ARCHITECTURES[name][1])
        print(name, "LoRA" if uses_lora else "all weights", *layout)
        model = (
            self.save_adapter(base, generator.choice([[], [2, 1], [200, 2, 70]])) if uses_lora else load(base)
        )
        output = self.train(
            f"model={base}",
            f"steps={STEPS}",
            "optimizer.epsilon=1e-5",
            "samples=1",
            "--overwrite",
            *layout,
            *(["lora.adapter=initial"] if uses_lora else []),
        )
        tokenizer = transformers.AutoTokenizer.from_pretrained(base)
        expected = reference_losses(model, encode(tokenizer, self.chats), 3e-3, STEPS, epsilon=1e-5)
        torch.testing.assert_close(self.losses(), expected, rtol=0, atol=1e-4)
        expected = (model.merge_and_unload() if uses_lora else model).state_dict()
        exported = load(self.work / "run/model")
        torch.testing.assert_close(exported.state_dict(), expected, rtol=0, atol=1e-4)
        if uses_lora:
            adapted = peft.PeftModel.from_pretrained(load(base), self.work / "run/adapter").merge_and_unload()
            torch.testing.assert_close(adapted.state_dict(), expected, rtol=0, atol=1e-4)
        self.assert_samples_are_those_of(exported, output)

    def test_qwen_3(self):
        self.assert_parity("qwen3", uses_lora=True)

    @slow
    def test_each_architecture(self):
        for name in ARCHITECTURES:
            for uses_lora in (False, True):
                with self.subTest(name, uses_lora=uses_lora):
                    self.assert_parity(name, uses_lora)

    @slow
    def test_the_language_model_of_a_gemma_3_that_reads_images(self):
        vision = {
            "hidden_size": 16,
            "intermediate_size": 16,
            "num_hidden_layers": 1,
            "num_attention_heads": 2,
            "image_size": 28,
            "patch_size": 14,
        }
        config = transformers.Gemma3Config(
            text_config=SIZES | ARCHITECTURES["gemma3"][1], vision_config=vision, mm_tokens_per_image=4
        )
        transformers.Gemma3ForConditionalGeneration(config).save_pretrained(self.work / "gemma")
        make_tokenizer().save_pretrained(self.work / "gemma")
        self.assertIn(
            "only the language model is trained",
            self.train("model=gemma", "lora={train_tokens: auto}", f"steps={STEPS}"),
        )
        validation = encode(make_tokenizer(), self.validation)
        for model in (
            load(self.work / "run/model"),
            peft.PeftModel.from_pretrained(load(self.work / "gemma"), self.work / "run/adapter"),
        ):
            self.assertAlmostEqual(model(**validation).loss.item(), self.result()["val_loss"], delta=1e-4)
