"""The networks of networks.h, for PyTorch."""

import torch
from torch import nn

SAMPLES, FEATURES, WIDTH, CLASSES, LENGTH, VOCABULARY, EXPERTS = 100, 6, 24, 4, 8, 23, 6


class DenseLayer(nn.Module):
    def __init__(self):
        super().__init__()
        self.linear = nn.Linear(WIDTH, WIDTH)

    def forward(self, x):
        return x + torch.tanh(self.linear(x)), 0


class NormLayer(nn.Module):
    def __init__(self):
        super().__init__()
        self.linear = nn.Linear(WIDTH, WIDTH, bias=False)
        self.norm = nn.BatchNorm1d(WIDTH)

    def forward(self, x):
        return torch.tanh(self.norm(self.linear(x))), 0


class AttentionLayer(nn.Module):
    def __init__(self):
        super().__init__()
        self.norm = nn.LayerNorm(WIDTH)
        self.qkv = nn.Linear(WIDTH, 3 * WIDTH, bias=False)
        self.up = nn.Linear(WIDTH, 31)
        self.down = nn.Linear(31, WIDTH)
        self.register_buffer("mask", torch.full((LENGTH, LENGTH), -torch.inf).triu(1))

    def forward(self, x):
        query, key, value = self.qkv(self.norm(x)).chunk(3, -1)
        attended = x + (query @ key.transpose(1, 2) / 5 + self.mask).softmax(-1) @ value
        return attended + self.down(torch.tanh(self.up(attended))), 0


class ExpertLayer(nn.Module):
    def __init__(self):
        super().__init__()
        self.router = nn.Linear(WIDTH, EXPERTS)
        for index in range(EXPERTS):
            self.add_module(f"expert{index}", nn.Linear(WIDTH, WIDTH))

    def forward(self, x):
        gates = self.router(x).softmax(-1)
        choice = gates[:, :-1].argmax(1)
        result = x
        for index in range(EXPERTS):
            rows = (choice == index).nonzero().flatten()
            if len(rows):
                output = getattr(self, f"expert{index}")(x[rows]) * gates[rows, index : index + 1]
                result = result.index_add(0, rows, torch.tanh(output).to(x.dtype))
        return result, 0.1 * gates.square().sum()


class Network(nn.Module):
    def __init__(self, kind):
        super().__init__()
        self.kind = kind
        if kind == "transformer":
            self.embedding = nn.Embedding(VOCABULARY, WIDTH)
        else:
            self.stem = nn.Linear(FEATURES, WIDTH)
        layer = {
            "mlp": DenseLayer,
            "batchnorm": NormLayer,
            "transformer": AttentionLayer,
            "moe": ExpertLayer,
        }[kind]
        self.layer0, self.layer1, self.layer2 = layer(), layer(), layer()
        self.head = nn.Linear(WIDTH, VOCABULARY if kind == "transformer" else CLASSES, bias=False)
        if kind == "transformer":
            nn.init.normal_(self.embedding.weight, std=0.3)
            self.head.weight = self.embedding.weight
        if kind in ("mlp", "batchnorm"):
            self.layer0.requires_grad_(False).eval()
        if kind == "mlp":
            self.spare = nn.Parameter(torch.ones(3))
        if kind == "batchnorm":
            self.register_buffer("center", torch.zeros(FEATURES))

    def forward(self, x, targets):
        """Returns the sum of the losses."""
        if self.kind == "batchnorm":
            if self.training:
                self.center.lerp_(x.mean(0), 0.1)
            x = x - self.center
        x = self.embedding(x) if self.kind == "transformer" else self.stem(x)
        total = 0
        for layer in (self.layer0, self.layer1, self.layer2):
            x, auxiliary = layer(x)
            total = total + auxiliary
        return total + nn.functional.cross_entropy(
            self.head(x).flatten(0, -2).float(), targets.flatten(), reduction="sum"
        )

    def data(self, samples):
        rows = torch.tensor(samples).unsqueeze(1)
        if self.kind != "transformer":
            features = torch.sin((rows * 7 + 1).double() * (torch.arange(FEATURES) + 1)).float() * 2
            return features, features[:, :CLASSES].argmax(1)
        places = torch.arange(LENGTH + 1)
        tokens = (rows * 5 + places * (rows % 3 + 1)) % VOCABULARY
        return tokens[:, :-1], tokens[:, 1:].masked_fill(places[:-1] > rows % LENGTH, -100)


def make_network(kind):
    torch.manual_seed(5)
    return Network(kind)
