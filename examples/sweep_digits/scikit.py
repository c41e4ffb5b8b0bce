"""Trains scikit-learn's MLPClassifier on the digits dataset. The script has no sweep-specific code."""

import argparse

from sklearn.datasets import load_digits
from sklearn.neural_network import MLPClassifier


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--hidden", type=int, default=32)
    parser.add_argument("--lr", type=float, default=0.01)
    parser.add_argument("--activation", default="relu")
    args = parser.parse_args()

    pixels, labels = load_digits(return_X_y=True)
    model = MLPClassifier(
        (args.hidden,), activation=args.activation, learning_rate_init=args.lr, random_state=0
    )
    for epoch in range(1, 28):
        model.partial_fit(pixels[:899] / 16, labels[:899], classes=range(10))
        print(f"epoch={epoch} accuracy={model.score(pixels[899:] / 16, labels[899:]):.4f}")


if __name__ == "__main__":
    main()
