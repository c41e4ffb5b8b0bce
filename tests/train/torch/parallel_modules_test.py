"""A user's own module with tensor and pipeline parallelism (docs/snippets/torch_parallel.cpp), compared with one rank."""

import json
import shutil
import subprocess
import unittest

import torch


def train(*layouts):
    command = [
        "troupe",
        "run",
        "--local",
        "--nodes",
        "2",
        "--cpus",
        "1",
        shutil.which("snippet_torch_parallel"),
        *layouts,
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=900)
    return done, [json.loads(line) for line in done.stdout.splitlines() if line.endswith("}")]


class ParallelModules(unittest.TestCase):
    def test_losses_weights_and_running_statistics_equal_those_without_a_mesh(self):
        # BatchNorm sees one micro-batch at a time, so only layouts with equal data dimensions are comparable.
        for layouts in (("1,1,1,0", "3,3,1,0", "3,1,3,0", "4,2,2,0"), ("2,1,1,0", "8,2,2,2")):
            done, (expected, *results) = train(*layouts)
            self.assertEqual((done.returncode, len(results)), (0, len(layouts) - 1), done.stderr)
            self.assertLess(expected["losses"][-1], expected["losses"][0])
            self.assertNotEqual(set(expected["norm.running_mean"]), {0})
            for layout, result in zip(layouts[1:], results):
                with self.subTest(layout):
                    torch.testing.assert_close(result, expected, rtol=1e-5, atol=1e-5)

    def test_a_tensor_group_never_spans_nodes(self):
        done, _ = train("8,8,1,0")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("Infeasible", done.stderr)


if __name__ == "__main__":
    unittest.main()
