"""Tunes a model on preference pairs with TRL's DPOTrainer and LoRA. Each record has `prompt`, `chosen` and `rejected`."""

import datasets
import peft
import transformers
import trl
from lora_run import Options, dtype_of, fit_and_export, make_parser, trainer_settings

from troupe.train.huggingface.transformers import ReportCallback, prepare_trainer


def loop(options: Options) -> None:
    transformers.set_seed(0)
    # The model without its adapter is the reference model.
    trainer = trl.DPOTrainer(
        transformers.AutoModelForCausalLM.from_pretrained(options["model"], dtype=dtype_of(options)),
        args=trl.DPOConfig(
            beta=options["beta"],
            loss_type=["sigmoid", "sft"],
            loss_weights=[1.0, options["sft_weight"]],
            **trainer_settings(options),
        ),
        train_dataset=datasets.Dataset.from_json(options["data"]),
        processing_class=transformers.AutoTokenizer.from_pretrained(options["model"]),
        peft_config=peft.LoraConfig(r=16, lora_alpha=32, target_modules="all-linear", task_type="CAUSAL_LM"),
        callbacks=[ReportCallback()],
    )
    prepare_trainer(trainer).train()


if __name__ == "__main__":
    parser = make_parser(__doc__, lr=5e-4)
    parser.add_argument(
        "--beta", type=float, default=0.1, help="weight of the distance to the reference model"
    )
    parser.add_argument(
        "--sft-weight",
        type=float,
        default=0,
        help="weight of a supervised loss on the chosen answers, which teaches their format",
    )
    fit_and_export(loop, vars(parser.parse_args()))
