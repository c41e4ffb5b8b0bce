"""Labels the photos with ResNet-18. The arguments are its weights, and "loop" to do so without Troupe.

Each model notes its batches in the directory `batches`. With the file `hold`, the second host stops in its second batch."""

import os
import sys
import time
from pathlib import Path

import numpy as np
import pyarrow as pa
import torch
import torchvision
from PIL import Image
from pyarrow import parquet
from safetensors.torch import load_file

import troupe

WEIGHTS, WORK = sys.argv[1], Path.cwd()
FIRST_HOST = os.readlink("/proc/self/ns/net")


class Classifier:
    def __init__(self):
        self.model = torchvision.models.resnet18().eval()
        self.model.load_state_dict(load_file(WEIGHTS))
        self.transform = torchvision.transforms._presets.ImageClassification(crop_size=64, resize_size=72)
        self.host, self.batches = "first" if os.readlink("/proc/self/ns/net") == FIRST_HOST else "second", 0

    def label(self, images):
        with torch.inference_mode():
            scores, labels = self.model(
                torch.stack([self.transform(Image.fromarray(image)) for image in images])
            ).max(1)
        return {
            "shape": [str(image.shape) for image in images],
            "label": labels.numpy(),
            "score": scores.numpy(),
        }

    def __call__(self, batch):
        self.batches += 1
        (WORK / "batches" / f"{self.host} {self.batches}").touch()
        # Neither host finishes all photos while the other still loads the model.
        while not all(
            (WORK / "batches" / f"{host} {min(self.batches, 2)}").exists() for host in ("first", "second")
        ):
            time.sleep(0.01)
        while (self.host, self.batches) == ("second", 2) and (WORK / "hold").exists():
            time.sleep(0.01)
        return self.label(batch["image"])


if sys.argv[2:] == ["loop"]:
    classifier = Classifier()
    parquet.write_table(
        pa.concat_tables(
            pa.table(classifier.label([np.asarray(Image.open(path))]))
            for path in sorted(Path("photos").iterdir())
        ),
        "expected.parquet",
    )
else:
    troupe.data.read_images("photos/").map_batches(Classifier, concurrency=2, batch_size=32).write_parquet(
        "labels/"
    )
