"""Asks a model the held-out questions with greedy decoding, and writes its answers and its exact-match score."""

import argparse
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

MAX_TOKENS = 6
Ask = Callable[[Any], str]


def through_openai_client(deployment: Path) -> Ask:
    import openai

    facts = json.loads(deployment.read_text())
    client = openai.OpenAI(base_url=facts["base_url"], api_key="unused")

    def ask(messages: Any) -> str:
        response = client.chat.completions.create(
            model="subjects", messages=messages, temperature=0, max_tokens=MAX_TOKENS
        )
        return str(response.choices[0].message.content or "")

    return ask


def through_transformers(name: str) -> Ask:
    import transformers

    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    model = transformers.AutoModelForCausalLM.from_pretrained(name, dtype="float32")

    def ask(messages: Any) -> str:
        prompt = tokenizer.apply_chat_template(
            messages, add_generation_prompt=True, return_tensors="pt", return_dict=True
        )
        tokens = model.generate(**prompt, max_new_tokens=MAX_TOKENS, do_sample=False)
        return str(tokenizer.decode(tokens[0, prompt["input_ids"].shape[1] :], skip_special_tokens=True))

    return ask


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("records", type=Path)
    parser.add_argument("output", type=Path)
    model = parser.add_mutually_exclusive_group(required=True)
    model.add_argument("--deployment", type=Path, help="output of `troupe serve deploy --json`")
    model.add_argument("--pretrained", help="model to load with transformers")
    arguments = parser.parse_args()
    ask = (
        through_openai_client(arguments.deployment)
        if arguments.deployment
        else through_transformers(arguments.pretrained)
    )
    answers = []
    for line in arguments.records.read_text().splitlines():
        *prompt, expected = json.loads(line)["messages"]
        answers.append(
            {"question": prompt[-1]["content"], "expected": expected["content"], "answer": ask(prompt)}
        )
    matches = sum(one["answer"].strip(" .\n").lower() == one["expected"] for one in answers)
    arguments.output.write_text(
        json.dumps({"exact_match": matches / len(answers), "answers": answers}, indent=1)
    )


if __name__ == "__main__":
    main()
