import argparse

import record
import transformers


class Record(transformers.TrainerCallback):
    def on_log(self, args, state, control, logs, model, **kwargs):
        if "eval_loss" in logs:
            record.write(value=logs["eval_loss"], weights=record.weights_of(model.state_dict()))


parser = argparse.ArgumentParser()
parser.add_argument("--learning_rate", type=float, default=5e-5)
parser.add_argument("--epochs", type=int)
parser.add_argument("--report_to")
parser.add_argument("--pretrained")
args = parser.parse_args()
record.write(parameters=vars(args))

transformers.set_seed(0)
if args.pretrained:
    tokenizer = transformers.AutoTokenizer.from_pretrained(args.pretrained)
    model = transformers.AutoModelForSequenceClassification.from_pretrained(args.pretrained, num_labels=2)
else:
    words = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "good", "bad"]
    tokenizer = transformers.BertTokenizer(vocab={word: index for index, word in enumerate(words)})
    sizes = {"hidden_size": 8, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 1}
    model = transformers.BertForSequenceClassification(
        transformers.BertConfig(vocab_size=len(words), **sizes)
    )
# The labels are unbalanced, so the loss falls from the first step.
data = [{**tokenizer(text), "labels": int(text == "good")} for text in ["good", "good", "good", "bad"] * 4]

training_args = transformers.TrainingArguments(
    output_dir="model",
    learning_rate=args.learning_rate,
    num_train_epochs=args.epochs or round(0.08 / args.learning_rate),
    lr_scheduler_type="constant",
    eval_strategy="epoch",
    save_strategy="epoch",
    save_total_limit=2,
    logging_steps=1,
    load_best_model_at_end=True,
    report_to=args.report_to,
)
trainer = transformers.Trainer(
    model, training_args, train_dataset=data, eval_dataset=data, processing_class=tokenizer
)
trainer.callback_handler.callbacks.insert(0, Record())  # Before the callbacks that report.
trainer.train()
trainer.save_model()
