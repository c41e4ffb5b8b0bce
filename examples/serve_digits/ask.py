"""Sends every test image to a deployed digits model and prints the accuracy. Needs only the standard library."""

import csv
import gzip
import json
import sys
import urllib.request
from pathlib import Path

TRAINING_ROWS = 899


def main() -> None:
    address = sys.argv[1] if len(sys.argv) > 1 else "http://127.0.0.1:8000/v2/models/digits"
    data = Path(__file__).parent.parent / "data" / "digits.csv.gz"
    with gzip.open(data, "rt") as file:
        rows = [[int(float(field)) for field in row] for row in csv.reader(file)][TRAINING_ROWS:]
    correct = 0
    for *pixels, label in rows:
        tensor = {
            "name": "pixels",
            "datatype": "FP32",
            "shape": [1, 64],
            "data": [pixel / 16 for pixel in pixels],
        }
        request = urllib.request.Request(f"{address}/infer", json.dumps({"inputs": [tensor]}).encode())
        with urllib.request.urlopen(request) as response:
            scores = json.load(response)["outputs"][0]["data"]
        correct += scores.index(max(scores)) == label
    print(f"accuracy over HTTP: {correct / len(rows):.4f} ({correct} of {len(rows)})")


if __name__ == "__main__":
    main()
