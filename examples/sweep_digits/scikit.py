"""Trains scikit-learn's perceptron on the digits. It knows nothing of sweeps."""

import argparse

from sklearn.datasets import load_digits
from sklearn.neural_network import MLPClassifier


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--hidden", type=int, default=32)
    parser.add_argument("--rate", type=float, default=0.01)
    parser.add_argument("--activation", default="relu")
    given = parser.parse_args()

    pixels, labels = load_digits(return_X_y=True)
    model = MLPClassifier((given.hidden,), activation=given.activation, learning_rate_init=given.rate, random_state=0)
    for epoch in range(1, 28):
        model.partial_fit(pixels[:899] / 16, labels[:899], classes=range(10))
        print(f"epoch={epoch} accuracy={model.score(pixels[899:] / 16, labels[899:]):.4f}")


if __name__ == "__main__":
    main()
