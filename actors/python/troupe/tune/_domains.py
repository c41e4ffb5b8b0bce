"""The distributions of a search space."""

from __future__ import annotations

import dataclasses
import inspect
import math
from collections.abc import Callable, Iterable
from typing import Any


def generator(seed: Any = None) -> Any:
    """As in Ray, the default is NumPy's global generator, so numpy.random.seed() makes a sweep repeatable."""
    import numpy

    return (
        numpy.random if seed is None else seed if hasattr(seed, "uniform") else numpy.random.default_rng(seed)
    )


class Domain:
    def sample(self, config: Any = None, size: int = 1, random_state: Any = None) -> Any:
        """Returns a value, or a list of `size` values."""
        random = generator(random_state)
        values = [self.draw(config, random) for _ in range(size)]
        return values[0] if size == 1 else values

    def draw(self, config: Any, random: Any) -> Any:
        raise NotImplementedError


@dataclasses.dataclass
class Categorical(Domain):
    categories: list[Any]

    def draw(self, config: Any, random: Any) -> Any:
        return self.categories[int(random.uniform(0, len(self.categories)))]


@dataclasses.dataclass
class Function(Domain):
    func: Callable[..., Any]

    def draw(self, config: Any, random: Any) -> Any:
        try:
            inspect.signature(self.func).bind(config)
        except (TypeError, ValueError):
            return self.func()
        return self.func(config)


@dataclasses.dataclass
class Float(Domain):
    """The values are multiples of `q`, if it is given. For a normal distribution, the bounds are its mean and deviation."""

    distribution: str  # As in a sweep file.
    lower: float
    upper: float
    q: float | None = None

    def __post_init__(self) -> None:
        if self.distribution != "normal" and not (
            self.lower <= self.upper and (self.lower > 0 or self.distribution == "uniform")
        ):
            raise ValueError(
                f"lower must be <= upper, and > 0 on a logarithmic scale, got {self.lower} and {self.upper}"
            )
        if self.q is not None and not self.q > 0:
            raise ValueError(f"q must be > 0, got {self.q}")

    def cast(self, value: float) -> Any:
        return float(value)

    def bounds(self) -> tuple[float, float]:
        return float(self.lower), float(self.upper)

    def settings(self) -> dict[str, Any]:
        """Returns the parameter of a sweep file."""
        keys = dict(
            zip(
                ("mu", "sigma") if self.distribution == "normal" else ("min", "max"),
                self.bounds(),
                strict=True,
            )
        )
        return {"distribution": self.distribution, **keys, **({"q": float(self.q)} if self.q else {})}

    def draw(self, config: Any, random: Any) -> Any:
        lower, upper = self.bounds()
        if self.distribution == "normal":
            value = random.normal(lower, upper)
        else:
            value = (
                random.uniform(lower, upper)
                if self.distribution == "uniform"
                else math.exp(random.uniform(math.log(lower), math.log(upper)))
            )
        return self.cast(round(value / self.q) * self.q if self.q else value)


class Integer(Float):
    """`upper` is included, except if `q` is 1."""

    def cast(self, value: float) -> int:
        return round(value)

    def extremes(self) -> tuple[int, int]:
        q = int(self.q or 1)
        first, last = math.ceil(self.lower / q) * q, math.floor(self.upper / q) * q - (q == 1)
        if first > last:
            raise ValueError(
                f"there is no integer from {self.lower} to {self.upper} that is a multiple of {q}, because upper is excluded unless q > 1"
            )
        return first, last

    def bounds(self) -> tuple[float, float]:
        """The first and the last value get as wide an interval as the others."""
        margin = 0.499 * (self.q or 1)
        return self.extremes()[0] - margin, self.extremes()[1] + margin

    def settings(self) -> dict[str, Any]:
        is_plain = self.distribution == "uniform" and self.q == 1
        return {"min": self.extremes()[0], "max": self.extremes()[1]} if is_plain else super().settings()


def grid_search(values: Iterable[Any]) -> dict[str, list[Any]]:
    """Tries all of these values. Each of the `num_samples` samples has a trial for each combination of such values."""
    return {"grid_search": list(values)}


def choice(categories: Iterable[Any]) -> Categorical:
    """Samples one of these values, which can be any Python objects."""
    return Categorical(list(categories))


def sample_from(func: Callable[..., Any]) -> Function:
    """Samples the result of a function.

    The driver calls the function for each trial before the sweep starts. Its optional argument is the trial's config."""
    return Function(func)


def uniform(lower: float, upper: float) -> Float:
    """Samples a number from `lower` to `upper`, uniformly."""
    return Float("uniform", lower, upper)


def quniform(lower: float, upper: float, q: float) -> Float:
    """Like uniform(), rounded to a multiple of `q`."""
    return Float("uniform", lower, upper, q)


def loguniform(lower: float, upper: float) -> Float:
    """Samples a number from `lower` to `upper` whose logarithm is uniformly distributed."""
    return Float("log_uniform_values", lower, upper)


def qloguniform(lower: float, upper: float, q: float) -> Float:
    """Like loguniform(), rounded to a multiple of `q`."""
    return Float("log_uniform_values", lower, upper, q)


def randn(mean: float = 0.0, sd: float = 1.0) -> Float:
    """Samples a number from a normal distribution."""
    return Float("normal", mean, sd)


def qrandn(mean: float, sd: float, q: float) -> Float:
    """Like randn(), rounded to a multiple of `q`."""
    return Float("normal", mean, sd, q)


def randint(lower: int, upper: int) -> Integer:
    """Samples an integer from `lower` to `upper`, uniformly. `upper` is excluded."""
    return Integer("uniform", lower, upper, 1)


def qrandint(lower: int, upper: int, q: int = 1) -> Integer:
    """Like randint(), for multiples of `q`. `upper` is included, unless `q` is 1."""
    return Integer("uniform", lower, upper, q)


def lograndint(lower: int, upper: int) -> Integer:
    """Samples an integer from `lower` to `upper` on a logarithmic scale. `upper` is excluded."""
    return Integer("log_uniform_values", lower, upper, 1)


def qlograndint(lower: int, upper: int, q: int) -> Integer:
    """Like lograndint(), for multiples of `q`. `upper` is included, unless `q` is 1."""
    return Integer("log_uniform_values", lower, upper, q)
