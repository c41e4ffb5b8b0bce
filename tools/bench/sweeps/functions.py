"""Standard test functions for optimizers."""

import math
from collections.abc import Callable, Sequence

Function = Callable[[Sequence[float]], float]


def branin(x: Sequence[float]) -> float:
    a = x[1] - 5.1 / (4 * math.pi**2) * x[0] ** 2 + 5 / math.pi * x[0] - 6
    return a * a + 10 * (1 - 1 / (8 * math.pi)) * math.cos(x[0]) + 10


def hartmann(a: list[list[float]], p: list[list[int]]) -> Function:
    def value(x: Sequence[float]) -> float:
        sums = [sum(a * (v - q * 1e-4) ** 2 for a, v, q in zip(row, x, at)) for row, at in zip(a, p)]
        return -sum(weight * math.exp(-one) for weight, one in zip((1, 1.2, 3, 3.2), sums))

    return value


A3: list[list[float]] = [[3, 10, 30], [0.1, 10, 35], [3, 10, 30], [0.1, 10, 35]]
P3 = [[3689, 1170, 2673], [4699, 4387, 7470], [1091, 8732, 5547], [381, 5743, 8828]]
A6 = [
    [10, 3, 17, 3.5, 1.7, 8],
    [0.05, 10, 17, 0.1, 8, 14],
    [3, 3.5, 1.7, 10, 17, 8],
    [17, 8, 0.05, 10, 0.1, 14],
]
P6 = [
    [1312, 1696, 5569, 124, 8283, 5886],
    [2329, 4135, 8307, 3736, 1004, 9991],
    [2348, 1451, 3522, 2883, 3047, 6650],
    [4047, 8828, 8732, 5743, 1091, 381],
]


def rosenbrock(x: Sequence[float]) -> float:
    return sum(100 * (b - a * a) ** 2 + (1 - a) ** 2 for a, b in zip(x, x[1:]))


def ackley(x: Sequence[float]) -> float:
    root = math.sqrt(sum(v * v for v in x) / len(x))
    return (
        20
        + math.e
        - 20 * math.exp(-0.2 * root)
        - math.exp(sum(math.cos(2 * math.pi * v) for v in x) / len(x))
    )


def camel(x: Sequence[float]) -> float:
    a, b = x[0] ** 2, x[1] ** 2
    return (4 - 2.1 * a + a * a / 3) * a + x[0] * x[1] + (4 * b - 4) * b


def styblinski(x: Sequence[float]) -> float:
    return sum(v**4 - 16 * v * v + 5 * v for v in x) / 2


def rastrigin(x: Sequence[float]) -> float:
    return sum(10 + v * v - 10 * math.cos(2 * math.pi * v) for v in x)


def levy(x: Sequence[float]) -> float:
    w = [1 + (v - 1) / 4 for v in x]
    inner = sum((v - 1) ** 2 * (1 + 10 * math.sin(math.pi * v + 1) ** 2) for v in w[:-1])
    return math.sin(math.pi * w[0]) ** 2 + inner + (w[-1] - 1) ** 2 * (1 + math.sin(2 * math.pi * w[-1]) ** 2)
