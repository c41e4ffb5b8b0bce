"""The tutorial docs/end-to-end.md, followed as a reader would. Its port 8000 is that of a network namespace."""

import ast
import re
import shutil
from pathlib import Path

from support import TOP
from support.ecosystem import slow

from .cases import IsolatedCase

PAGE = (TOP / "docs/end-to-end.md").read_text()
CHECK_AUGMENTER = """
import subprocess, numpy, troupe
troupe.init()
subprocess.run(["build/augmenter"], check=True)
augmenter = troupe.find("augmenter")
images = numpy.random.default_rng(0).random((5, 8, 8), "float32")
numpy.testing.assert_array_equal(augmenter.distort.remote(images, 0).get(), images)
dots = numpy.zeros((200, 9, 9), "float32")
dots[:, 4, 4] = 1
moved = augmenter.distort.remote(dots, 1).get()
numpy.testing.assert_allclose(moved.sum((1, 2)), 1, rtol=1e-5)
for axis in (1, 2):
    shifts = moved.sum(axis) @ numpy.arange(-4, 5)
    assert -1.001 < shifts.min() < -0.8 and 0.8 < shifts.max() < 1.001, shifts
"""


def blocks(language):
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", PAGE)


class Tutorial(IsolatedCase):
    def run_isolated(self, *command):
        return self.call(*self.network.command(0, command))

    @slow
    def test_the_page_trains_and_serves_a_good_model(self):
        prefix = self.directory / "prefix"
        self.call(
            "cmake",
            "--install",
            Path(shutil.which("troupe")).parents[1],
            "--component",
            "library",
            "--prefix",
            prefix,
        )
        self.env |= {"CMAKE_PREFIX_PATH": str(prefix), "PYTHONPATH": str(self.package)}
        for name, text in re.findall(r"(?s)<!-- file: (\S+) -->\n```\w*\n(.*?)```", PAGE):
            (self.work / name).write_text(text)
        (self.work / "digits.py").write_text("\n".join(blocks("python")))

        output = self.run_isolated("bash", "-ec", "".join(blocks("sh")))

        self.assertIn("prepared 1078 + 359 + 360 images", output)
        self.assertEqual(len(list(self.work.glob("sweeps/trial/trials/*"))), 12)
        self.assertEqual(set(ast.literal_eval(re.search(r"tuned (\{.*\})", output)[1])), {"lr", "strength"})
        self.assertEqual(len(list(self.work.glob("trainings/*/*/model.pt"))), 1)
        self.assertGreater(float(re.search(r"test accuracy (\S+)", output)[1]), 0.95)
        served, labels = map(ast.literal_eval, re.search(r"served (\[.*\]) for (\[.*\])", output).groups())
        self.assertGreaterEqual(sum(one == other for one, other in zip(served, labels, strict=True)), 8)
        # The final training has 60 epochs of 2 * 718 rows, and the sweep has 10 to 40 epochs of 1078 rows for each trial.
        epochs, rest = divmod(int(re.search(r"distorted (\d+) images", output)[1]) - 60 * 2 * 718, 1078)
        self.assertEqual(rest, 0)
        self.assertIn(epochs, range(11 * 10 + 40, 12 * 40 + 1))
        self.assertNotRegex(output, r"(?i)warning|traceback")
        self.run_isolated("troupe", "sweep", "status", "sweeps/trial")
        self.run_isolated("python", "-c", CHECK_AUGMENTER)
