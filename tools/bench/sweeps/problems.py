"""The problems of `troupe bench sweep_quality`."""

import dataclasses
import functools
import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from functions import A6, P6, Function, branin, hartmann, rosenbrock

Values = Mapping[str, Any]
Losses = tuple[float, ...]


@dataclasses.dataclass(frozen=True)
class Problem:
    """`parameters` is in the format of a sweep file. `fails` covers a third of the space, and not every optimum."""

    parameters: Mapping[str, Mapping[str, Any]]
    evaluate: Callable[[Values], Losses]
    optimum: float = 0  # With two objectives, the negative hypervolume of the true front.
    fails: Callable[[Mapping[str, float]], bool] = lambda _values: False
    noise: float = 0  # The standard deviation of the noise that is added to the reported loss.
    objectives: int = 1


def uniform(low: float, high: float) -> dict[str, Any]:
    return {"distribution": "uniform", "min": low, "max": high}


def logarithmic(low: float, high: float) -> dict[str, Any]:
    return {"distribution": "log_uniform_values", "min": low, "max": high}


def in_box(function: Function, box: Sequence[tuple[float, float]], **fields: Any) -> Problem:
    parameters = {f"x{i}": uniform(*side) for i, side in enumerate(box)}
    return Problem(parameters, lambda values: (function([values[name] for name in parameters]),), **fields)


def mixed(values: Values) -> Losses:
    """Imitates a network whose best learning rate depends on its optimizer."""
    penalty, best_rate = {"adam": (0, -3.2), "sgd": (0.15, -1.8), "rmsprop": (0.08, -3.6)}[
        values["optimizer"]
    ]
    penalty += {"relu": 0.04, "gelu": 0, "tanh": 0.12}[values["activation"]]
    rates = (
        0.3 * (math.log10(values["lr"]) - best_rate) ** 2 + 0.03 * (math.log10(values["decay"]) + 4.5) ** 2
    )
    sizes = 0.02 * (values["layers"] - 3) ** 2 + 0.03 * (math.log2(values["batch"]) - 7) ** 2
    return (penalty + rates + sizes + (values["dropout"] - 0.2) ** 2,)


def model_families(values: Values) -> Losses:
    """A forest is fairly good with any values. A kernel machine is better, but only in a narrow valley."""
    if values["model"] == "forest":
        return (0.15 + 0.002 * (values["depth"] - 9) ** 2 + 0.1 * (values["features"] - 0.4) ** 2,)
    if values["model"] == "linear":
        return (0.3 + 0.01 * (math.log10(values["alpha"]) + 2) ** 2,)
    cost, gamma = math.log10(values["C"]) - 1.5, math.log10(values["gamma"]) + 3
    return (0.9 * (1 - math.exp(-0.25 * (cost + gamma) ** 2 - 0.1 * (cost - gamma) ** 2)),)


def optimizers(values: Values) -> Losses:
    """The branches share the learning rate. The best one is the most sensitive, and its best rate depends on its momentum."""
    rate, shared = math.log10(values["lr"]), 0.5 * (values["dropout"] - 0.2) ** 2
    if values["optimizer"] == "sgd":
        return (
            shared
            + 0.4 * (rate + 0.5 + 1.5 * values["momentum"]) ** 2
            + 1.5 * (values["momentum"] - 0.85) ** 2,
        )
    if values["optimizer"] == "adam":
        return (
            shared
            + 0.1
            + 0.06 * (rate + 3.3) ** 2
            + 0.2 * (values["beta"] - 0.9) ** 2
            + 0.002 * (math.log10(values["epsilon"]) + 8) ** 2,
        )
    return (shared + 0.2 + 0.1 * (rate + 3.5) ** 2,)


def tree(values: Values) -> Losses:
    """The function of Jenatton et al.: Bayesian optimization with tree-structured dependencies, 2017."""
    if values["side"] == "left":
        return (
            values["r8"] + (values["x4"] ** 2 + 0.1 if values["left"] == "a" else values["x5"] ** 2 + 0.2),
        )
    return (values["r9"] + (values["x6"] ** 2 + 0.3 if values["right"] == "a" else values["x7"] ** 2 + 0.4),)


def when(parameter: dict[str, Any], **conditions: str) -> dict[str, Any]:
    return {**parameter, "when": conditions}


def zdt1(values: Values) -> Losses:
    spread = 1 + 3 * (values["x1"] + values["x2"] + values["x3"])
    return values["x0"], spread - math.sqrt(values["x0"] * spread)


ZDT1_REFERENCE = (1.1, 11.0)


def hypervolume(points: Sequence[Losses]) -> float:
    width, lowest = ZDT1_REFERENCE
    total = 0.0
    for first, second in sorted(points):
        total += (width - first) * max(lowest - second, 0)
        lowest = min(lowest, second)
    return total


@functools.cache
def diabetes() -> tuple[Any, Any]:
    from sklearn.datasets import load_diabetes
    from sklearn.preprocessing import scale

    features, targets = load_diabetes(return_X_y=True)
    return scale(features), scale(targets)


def support_vectors(values: Values) -> Losses:
    """Returns the validation error of a support vector regression."""
    from sklearn.svm import SVR

    features, targets = diabetes()
    model = SVR(**values).fit(features[:200], targets[:200])
    return (float(((model.predict(features[200:]) - targets[200:]) ** 2).mean()),)


HARTMANN6 = in_box(
    hartmann(A6, P6), [(0, 1)] * 6, optimum=-3.32236801141551, fails=lambda values: values["x0"] > 2 / 3
)
PROBLEMS = {
    "branin": in_box(
        branin, [(-5, 10), (0, 15)], optimum=0.397887357729738, fails=lambda values: values["x0"] > 5
    ),
    "hartmann6": HARTMANN6,
    "mixed": Problem(
        {
            "optimizer": {"values": ["sgd", "rmsprop", "adam"]},
            "activation": {"values": ["gelu", "relu", "tanh"]},
            "lr": logarithmic(1e-6, 1),
            "decay": logarithmic(1e-6, 0.1),
            "layers": {"distribution": "int_uniform", "min": 1, "max": 8},
            "batch": {"values": [16, 32, 64, 128, 256]},
            "dropout": uniform(0, 0.7),
        },
        mixed,
        fails=lambda values: values["lr"] > 0.01,
    ),
    "noisy": dataclasses.replace(HARTMANN6, noise=0.2),
    "rosenbrock8": in_box(rosenbrock, [(-2, 2)] * 8, fails=lambda values: values["x0"] < -2 / 3),
    "zdt1": Problem(
        {f"x{i}": uniform(0, 1) for i in range(4)},
        zdt1,
        optimum=1 / 3 - ZDT1_REFERENCE[0] * ZDT1_REFERENCE[1],
        fails=lambda values: values["x1"] > 2 / 3,
        objectives=2,
    ),
    # Its optimum is the best value that differential evolution found.
    "svr": Problem(
        {"C": logarithmic(0.01, 100), "gamma": logarithmic(1e-5, 10), "epsilon": logarithmic(0.001, 1)},
        support_vectors,
        optimum=0.49924,
        fails=lambda values: values["gamma"] > 0.1,
    ),
    "families": Problem(
        {
            "model": {"values": ["forest", "kernel", "linear"]},
            "depth": when({"distribution": "int_uniform", "min": 2, "max": 16}, model="forest"),
            "features": when(uniform(0.1, 1), model="forest"),
            "C": when(logarithmic(1e-3, 1e3), model="kernel"),
            "gamma": when(logarithmic(1e-5, 10), model="kernel"),
            "alpha": when(logarithmic(1e-5, 10), model="linear"),
        },
        model_families,
        fails=lambda values: (
            values.get("gamma", 0) > 0.1 or values.get("features", 0) > 0.7 or values.get("alpha", 0) > 0.1
        ),
    ),
    "optimizers": Problem(
        {
            "optimizer": {"values": ["adam", "rmsprop", "sgd"]},
            "lr": logarithmic(1e-5, 1),
            "dropout": uniform(0, 0.6),
            "momentum": when(uniform(0, 0.99), optimizer="sgd"),
            "beta": when(uniform(0.5, 0.99), optimizer="adam"),
            "epsilon": when(logarithmic(1e-10, 1e-4), optimizer="adam"),
        },
        optimizers,
        fails=lambda values: values["dropout"] > 0.4,
    ),
    "tree": Problem(
        {
            "side": {"values": ["right", "left"]},
            "left": when({"values": ["b", "a"]}, side="left"),
            "right": when({"values": ["b", "a"]}, side="right"),
            "r8": when(uniform(0, 1), side="left"),
            "r9": when(uniform(0, 1), side="right"),
            "x4": when(uniform(-1, 1), left="a"),
            "x5": when(uniform(-1, 1), left="b"),
            "x6": when(uniform(-1, 1), right="a"),
            "x7": when(uniform(-1, 1), right="b"),
        },
        tree,
        optimum=0.1,
        fails=lambda values: values.get("r8", values.get("r9", 0)) > 2 / 3,
    ),
}
