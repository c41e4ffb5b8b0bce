"""Trains the C++ rollouts of main.cpp with a PyTorch learner. Usage: python3 learner.py [ROUNDS]

The class Learner in main.cpp declares this actor's interface. Its structs arrive here as dictionaries. The program
`reinforcement` must be in the PATH."""

import subprocess
import sys
from typing import Any

import torch

import troupe

BATCH, DISCOUNT, REWARD = 32, 0.98, 0.1


def action_values(weights: torch.Tensor, states: torch.Tensor) -> torch.Tensor:
    """The network of network.h. Each row has a hidden unit's four weights, its bias, and its two output weights."""
    scaled = states * torch.tensor([0.5, 0.5, 5, 0.5])
    return torch.relu(scaled @ weights[:, :4].T + weights[:, 4]) @ weights[:, 5:]


class Learner:
    def __init__(self) -> None:
        torch.set_num_threads(1)
        self.weights = torch.zeros(64, 7, requires_grad=True)
        self.optimizer = torch.optim.RMSprop([self.weights], lr=0.001, eps=1e-4)

    def train(self, target: dict[str, list[float]], sample: list[dict[str, Any]]) -> dict[str, Any]:
        self.weights.data = torch.tensor(target["weights"]).view(64, 7)
        if len(sample) < BATCH:
            return target
        before, after, action, has_fallen = (
            torch.tensor([one[key] for one in sample]) for key in ("before", "after", "action", "has_fallen")
        )
        goals = REWARD + DISCOUNT * action_values(self.weights.detach(), after).amax(1) * ~has_fallen
        for batch in torch.arange(len(sample)).split(BATCH):
            values = action_values(self.weights, before[batch]).gather(1, action[batch, None])[:, 0]
            self.optimizer.zero_grad()
            (0.5 * (values - goals[batch]).square().mean()).backward()
            self.optimizer.step()
        return {"weights": self.weights.flatten()}


if __name__ == "__main__":
    troupe.remote(Learner, name="learner", cpus=0.25, max_restarts=-1).remote()
    sys.exit(
        subprocess.run(
            ["reinforcement", sys.argv[1] if len(sys.argv) > 1 else "0", "learner"], check=False
        ).returncode
    )
