"""Trains LoRA adapters on a causal language model of transformers, whose linear layers are frozen in 4 bits. Each record has `messages`."""

from typing import Any

import datasets
import peft
import transformers
import trl
from lora_run import Options, dtype_of, fit_and_export, make_parser, trainer_settings

from troupe.train.huggingface.transformers import ReportCallback, prepare_trainer
from troupe.train.torch import get_device


def load_base_model(options: Options) -> Any:
    settings = {"dtype": dtype_of(options), "device_map": {"": get_device()}}
    if options["bits"] == 4:
        settings["quantization_config"] = transformers.BitsAndBytesConfig(
            load_in_4bit=True,
            bnb_4bit_quant_type="nf4",
            bnb_4bit_use_double_quant=True,
            bnb_4bit_compute_dtype=dtype_of(options),
        )
    model = transformers.AutoModelForCausalLM.from_pretrained(options["model"], **settings)
    print(f"the frozen weights take {model.get_memory_footprint()} bytes")
    return model


def lora_config(model: Any) -> Any:
    """transformers keeps all experts of a layer in parameters with three dimensions, which are no linear layers."""
    experts = sorted(
        {
            name[name.index("experts.") :]
            for name, value in model.named_parameters()
            if "experts." in name and value.dim() == 3
        }
    )
    return peft.LoraConfig(
        r=16,
        lora_alpha=32,
        target_modules="all-linear",
        target_parameters=experts or None,
        task_type="CAUSAL_LM",
    )


def split_last_turn(record: dict[str, Any]) -> dict[str, Any]:
    """TRL then computes the loss on the answer only."""
    return {"prompt": record["messages"][:-1], "completion": record["messages"][-1:]}


def loop(options: Options) -> None:
    transformers.set_seed(0)
    model = load_base_model(options)
    trainer = trl.SFTTrainer(
        model,
        args=trl.SFTConfig(**trainer_settings(options)),
        train_dataset=datasets.Dataset.from_json(options["data"]).map(
            split_last_turn, remove_columns="messages"
        ),
        processing_class=transformers.AutoTokenizer.from_pretrained(options["model"]),
        peft_config=lora_config(model),
        callbacks=[ReportCallback()],
    )
    prepare_trainer(trainer).train()


if __name__ == "__main__":
    parser = make_parser(__doc__, lr=1e-3)
    parser.add_argument(
        "--bits",
        type=int,
        choices=(4, 16),
        default=4,
        help="size of the frozen weights; 16 needs no bitsandbytes, and means 32 on a CPU",
    )
    fit_and_export(loop, vars(parser.parse_args()))
