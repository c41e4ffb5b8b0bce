"""troupe.data labels photos on two hosts, and programs print the same results on Ray Data and through troupe.ray."""

import sys

import numpy as np
from huggingface_hub import hf_hub_download
from PIL import Image
from pyarrow import parquet
from support.ecosystem import needs_model, slow
from support.packages import require_packages
from support.waiting import wait_until

from .cases import ComparisonCase, TwoHostsCase

MODEL = "timm/resnet18.a1_in1k"
PHOTOS = 400

# The cases of programs/data_api.py in which Troupe differs, each with a part of Troupe's result.
DIFFERENCES = {
    # Tensors have Arrow's own type, which other readers of the files know.
    "schema of tensors": "arrow.fixed_shape_tensor[value_type=int64, shape=[2]]",
    # Frames have NumPy's dtypes, which all libraries accept, unless nulls would turn integers or booleans into another type.
    "batch in pandas": "'i: int32[pyarrow] list[1, <NA>]', 'f: float32 list[0.5, nan]'",
    # Values stay as the file has them.
    "read_json with differing members": "list[{c: {x: 1}}, {c: {y: 2}}]",
    "read_json with times": "'2024-01-02 03:04:05'",
    "read_binary_files of a compressed file": r"b'\x1f\x8b'",
    "write_json of times": "'2024-01-02 00:00:00.000000'",
    # As in pandas, the missing cells are null. A message counts such rows.
    "read_csv with a short row": "{a: 3, b: None}",
    # The operators are Python's. Ray rounds the quotients toward zero.
    "division of integers": "list[{x: 3, a: 1.5, b: 1, c: 1}, {x: -7, a: -3.5, b: -4, c: 1}]",
    # The exception of a function keeps its class, and a mistake in the pipeline is a ValueError.
    "map that fails": "raises KeyError",
    "read_images of a corrupt file": "raises OSError",
    "map to a number": "raises Exception",
    "map_batches with a broken class": "raises ValueError",
    "select_columns of a missing one": "raises ValueError",
    # These are limits of Troupe: it refuses two options, and only rows have a schema.
    "read_csv with skip_rows": "raises TypeError",
    "read_text with empty lines": "raises TypeError",
    "read_parquet without rows": "tuple[0, None]",
    "no rows in a schema": "tuple[None, None]",
}


class Photos(TwoHostsCase):
    node_defaults = {"--cpus": "1"}  # Otherwise, both actors could start on one host.
    timeout = 240

    def prepare(self):
        self.weights = hf_hub_download(MODEL, "model.safetensors")
        for name in ("photos", "batches"):
            (self.work / name).mkdir()
        random = np.random.default_rng(0)
        for number in range(PHOTOS):
            pattern = Image.fromarray(
                random.integers(256, size=(*random.integers(2, 30, size=2), 3), dtype="uint8")
            )
            pattern.resize((80 + number, int(random.integers(80, 300)))).save(
                self.work / "photos" / f"{number:03}.{'jpg' if number % 4 else 'png'}"
            )

    def assert_labels_of_a_loop(self):
        self.call(sys.executable, "label_photos.py", self.weights, "loop")
        labels, expected = (
            parquet.read_table(self.work / "labels"),
            parquet.read_table(self.work / "expected.parquet"),
        )
        self.assertEqual(labels.schema, expected.schema)
        self.assertEqual(labels.drop_columns("score").to_pylist(), expected.drop_columns("score").to_pylist())
        np.testing.assert_allclose(labels["score"], expected["score"], atol=1e-3)
        self.assertGreater(len(expected["label"].unique()), 10)

    @needs_model(MODEL)
    def test_both_hosts_label_photos(self):
        self.prepare()
        self.start_cluster()
        self.finish(self.launch("label_photos.py", self.weights))
        self.assertEqual({path.name for path in self.work.glob("batches/* 2")}, {"first 2", "second 2"})
        self.assert_labels_of_a_loop()

    @needs_model(MODEL)
    def test_a_host_is_lost(self):
        self.prepare()
        self.start_cluster(heartbeat_timeout="10s")
        (self.work / "hold").touch()
        program = self.launch("label_photos.py", self.weights)
        wait_until((self.work / "batches" / "second 2").exists, program.output, self.timeout)
        self.network.cut(1)
        self.finish(program)
        self.assert_labels_of_a_loop()

    @needs_model(MODEL)
    def test_a_host_has_another_directory_for_the_output(self):
        self.prepare()
        (self.work / "labels").mkdir()
        self.start_cluster(
            second_prefix=["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none labels && exec "$@"', "sh"]
        )
        self.finish(self.launch("label_photos.py", self.weights))
        self.assert_labels_of_a_loop()


class RayData(ComparisonCase):
    def setUp(self):
        super().setUp()
        self.env["RAY_DATA_DISABLE_PROGRESS_BARS"] = "1"

    @slow
    def test_batch_inference(self):
        result = self.compare("data_batch_inference.py")
        self.assertEqual(
            [len(result["arrays"]), len(result["photos"][1]), len(result["table"]), len(result["texts"])],
            [50, 20, 60, 3],
        )

    @slow
    def test_training_input(self):
        for name, epoch in self.compare("data_training_input.py").items():
            self.assertTrue(epoch["has each row once"] and epoch["is shuffled"], name)

    @slow
    def test_api(self):
        soundfile = require_packages(
            "soundfile==0.13.1", "cffi==2.1.1", "pycparser==3.13", dependencies=False
        )
        sys.path.remove(soundfile)
        self.packages = {framework: f"{path}:{soundfile}" for framework, path in self.packages.items()}
        result, expected = self.result("troupe", "data_api.py"), self.result("ray", "data_api.py")
        for name, part in DIFFERENCES.items():
            self.assertIn(part, result.pop(name), name)
            self.assertNotIn(part, expected.pop(name), name)
        self.assert_same_json(result, expected)
