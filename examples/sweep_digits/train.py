"""Trains a multilayer perceptron on the digits dataset with NumPy. The script has no sweep-specific code."""

import argparse
from pathlib import Path
from typing import Any

import numpy as np


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--hidden", type=int, default=32)
    parser.add_argument("--lr", type=float, default=0.1)
    parser.add_argument("--weight_decay", type=float, default=0.0001)
    parser.add_argument("--activation", default="relu")
    args = parser.parse_args()

    rows = np.loadtxt(Path(__file__).parent.parent / "data" / "digits.csv.gz", delimiter=",")
    pixels, labels = rows[:, :-1] / 16, rows[:, -1].astype(int)
    train, test = slice(0, 899), slice(899, None)
    random = np.random.default_rng(0)
    inner = random.normal(0, 0.1, (64, args.hidden))
    outer = random.normal(0, 0.1, (args.hidden, 10))

    def hidden(images: Any) -> Any:
        return np.tanh(images @ inner) if args.activation == "tanh" else np.maximum(images @ inner, 0)

    for epoch in range(1, 31):
        for batch in np.array_split(random.permutation(899), 28):
            active = hidden(pixels[train][batch])
            scores = np.exp(active @ outer)
            error = (scores / scores.sum(1, keepdims=True) - np.eye(10)[labels[batch]]) / len(batch)
            slope = 1 - active**2 if args.activation == "tanh" else active > 0
            inner_step = pixels[train][batch].T @ (error @ outer.T * slope)
            outer -= args.lr * (active.T @ error + args.weight_decay * outer)
            inner -= args.lr * (inner_step + args.weight_decay * inner)
        correct = (hidden(pixels[test]) @ outer).argmax(1) == labels[test]
        print(f"epoch={epoch} accuracy={correct.mean():.4f}", flush=True)


if __name__ == "__main__":
    main()
