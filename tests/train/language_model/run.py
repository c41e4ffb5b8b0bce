"""Trains a small language model, deploys it, and prompts it to define a few words.

tests/run --bin build/release/bin --cluster tests/train/language_model/run.py [STEPS]
"""

import json
import subprocess
import sys
import urllib.request

from support import serving

WORDS = ("Philosopher", "Music", "Softly", "Teacher", "Goldfish", "Gladness")


def generate(address: str, prompt: str) -> str:
    """Prints the generated text as it is streamed, and returns it."""
    body = {"text_input": prompt, "parameters": {"temperature": 0.3}}
    request = urllib.request.Request(f"{address}/generate_stream", json.dumps(body).encode())
    print(prompt, end="", flush=True)
    text = ""
    with urllib.request.urlopen(request, timeout=60) as response:
        for line in response:
            if line.startswith(b"data: "):
                chunk = json.loads(line[len("data: ") :])
                if "text_output" not in chunk:
                    raise RuntimeError(str(chunk))
                text += chunk["text_output"]
                print(chunk["text_output"], end="", flush=True)
    print()
    return text


def main() -> int:
    subprocess.run(["language_model", *sys.argv[1:]], check=True)
    address = serving.deploy("dictionary", "--port", "0")
    texts = [generate(address, f"{word}:") for word in WORDS]
    return 0 if any(texts) else 1


if __name__ == "__main__":
    sys.exit(main())
