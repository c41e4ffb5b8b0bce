"""EvoTorch finds the same solution with and without actors."""

import ray
import torch
from evotorch import Problem
from evotorch.algorithms import SNES


def search(**options):
    problem = Problem(
        "min", lambda x: ((x - 1) ** 2).sum(), solution_length=8, initial_bounds=(-1, 1), **options
    )
    problem.evaluate(problem.generate_batch(4))  # It starts the actors, whose seeds it draws.
    torch.manual_seed(2)
    searcher = SNES(problem, stdev_init=1, popsize=20)
    searcher.run(10)
    return torch.as_tensor(searcher.status["center"]).clone()


ray.init()
torch.testing.assert_close(search(num_actors=2), search())
print("equal")
