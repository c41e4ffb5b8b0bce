"""Trains a scikit-learn logistic regression on the digits dataset and saves it. The script has no serving code."""

import sys
from pathlib import Path

import joblib
import numpy as np
from sklearn.linear_model import LogisticRegression

TRAINING_ROWS = 899


def main() -> None:
    rows = np.loadtxt(Path(__file__).parent.parent / "data" / "digits.csv.gz", delimiter=",")
    pixels, labels = rows[:, :-1] / 16, rows[:, -1].astype(int)
    model = LogisticRegression(max_iter=500).fit(pixels[:TRAINING_ROWS], labels[:TRAINING_ROWS])
    print(f"accuracy={model.score(pixels[TRAINING_ROWS:], labels[TRAINING_ROWS:]):.4f}")
    joblib.dump(model, sys.argv[1] if len(sys.argv) > 1 else "digits.joblib")


if __name__ == "__main__":
    main()
