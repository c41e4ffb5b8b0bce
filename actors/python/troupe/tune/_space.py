"""Turns a param_space into the parameters of a sweep file, and the coordinates of a trial into its config.

The controller chooses a position in a list of values, and sees only their labels. So a value can be any Python object."""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ._domains import Categorical, Domain, Float, Function

Keys = tuple[Any, ...]
Coordinates = list[
    tuple[float, Any]
]  # For each parameter, a position in [0, 1), and the value if it is a number.
_MAX_LABEL, _MAX_CONTAINER_LABEL = 100, 1000
_MUTATION_SAMPLES = 256


def _is_grid(value: object) -> bool:
    return isinstance(value, dict) and value.keys() == {"grid_search"}


def leaves(value: Any, keys: Keys = ()) -> Iterator[tuple[Keys, Any]]:
    """Yields the distributions and grids in nested dicts, lists and tuples."""
    if isinstance(value, Domain) or _is_grid(value):
        yield keys, value
    elif isinstance(value, dict | list | tuple):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(item, (*keys, key))


def _replaced(container: Any, keys: Keys, value: Any) -> Any:
    """Copies only the containers on the way to the value."""
    if not keys:
        return value
    result = list(container) if isinstance(container, tuple) else copy.copy(container)
    result[keys[0]] = _replaced(
        container.get(keys[0], {}) if isinstance(container, dict) else container[keys[0]], keys[1:], value
    )
    return getattr(type(container), "_make", tuple)(result) if isinstance(container, tuple) else result


def _lookup(container: Any, keys: Keys) -> Any:
    return _lookup(container[keys[0]], keys[1:]) if keys else container


def label_of(value: Any) -> Any:
    """Returns what stands for the value in JSON."""
    if type(value) in (list, tuple, dict) and len(ascii(value)) <= _MAX_CONTAINER_LABEL:
        return (
            {str(label_of(key)): label_of(item) for key, item in value.items()}
            if isinstance(value, dict)
            else [label_of(item) for item in value]
        )
    if type(value).__module__ == "numpy" and getattr(value, "ndim", 1) == 0:
        value = value.item()
    is_number = type(value) in (bool, int, float) and abs(value) < 2**63
    if value is None or is_number or (type(value) is str and value.isprintable()):
        return value
    return str(getattr(value, "__name__", None) or ascii(value))[:_MAX_LABEL]


def _identity(value: Any) -> tuple[type, Any]:
    return type(value), repr(value) if type(value) in (bool, int, float, str) or type(
        value
    ).__module__ == "numpy" and value.ndim == 0 else id(value)


class _Undrawn(Exception):
    """A function of sample_from() needs a value that has not been drawn yet."""


class _Spec(dict[Any, Any]):
    """The argument of such a function. Older programs write spec.config.name instead of config["name"]."""

    def __getitem__(self, key: Any) -> Any:
        value = self if key == "config" and key not in self else super().__getitem__(key)
        if isinstance(value, Domain):
            raise _Undrawn
        return _Spec(value) if isinstance(value, dict) else value

    def get(self, key: Any, default: Any = None) -> Any:
        return self[key] if key in self else default

    def __getattr__(self, name: str) -> Any:
        if name != "config" and name not in self:
            raise AttributeError(f"the config has no key {name!r}")
        return self[name]


def _drawn(config: dict[str, Any], random: Any) -> dict[str, Any]:
    """A value that is drawn may itself contain distributions."""
    while remaining := sorted(leaves(config), key=lambda leaf: isinstance(leaf[1], Function)):
        for keys, domain in remaining:
            if _is_grid(domain):
                raise ValueError(
                    f"grid_search() cannot be a value of another distribution, got one at {list(keys)}"
                )
            try:
                config = _replaced(config, keys, domain.draw(_Spec(config), random))
                break
            except _Undrawn:
                continue
        else:
            raise ValueError(
                f"the functions of sample_from() at {[list(keys) for keys, _ in remaining]} depend on each other"
            )
    return config


@dataclasses.dataclass
class Parameter:
    """It has a distribution or `values`. With `indexes`, each `stride` trials get the next of these values."""

    keys: Keys
    distribution: Float | None = None
    values: list[Any] = dataclasses.field(default_factory=list)
    indexes: Sequence[int] = ()
    stride: int = 1

    @property
    def name(self) -> str:
        return ".".join(map(str, self.keys))

    def labels(self) -> list[Any]:
        labels = [label_of(value) for value in self.values]
        is_ambiguous = len(set(map(repr, labels))) < len(labels)
        return [
            f"{index}: {label}" if is_ambiguous and isinstance(label, str | list | dict) else label
            for index, label in enumerate(labels)
        ]

    def value_at(self, position: float, number: float) -> Any:
        return (
            self.distribution.cast(number)
            if self.distribution
            else self.values[int(position * len(self.values))]
        )

    def fix(self, sequence: list[Any], further: Iterable[Any] = ()) -> None:
        """Gives the trials these values in turn. Population-based training may also choose the further ones."""
        unique = {_identity(value): value for value in (*further, *sequence)}
        self.distribution, self.values, self.stride = None, list(unique.values()), 1
        if all(type(label_of(value)) in (int, float) for value in self.values):
            self.values.sort()
        positions = {_identity(value): index for index, value in enumerate(self.values)}
        self.indexes = [positions[_identity(value)] for value in sequence]


def _mutations(given: Mapping[str, Any], keys: Keys = ()) -> Iterator[tuple[Keys, Domain]]:
    for key, one in given.items():
        if isinstance(one, Mapping):
            yield from _mutations(one, (*keys, key))
        elif isinstance(one, Domain | list | tuple) or callable(one):
            yield (
                (*keys, key),
                one
                if isinstance(one, Domain)
                else Function(one)
                if callable(one)
                else Categorical(list(one)),
            )
        else:
            raise ValueError(
                f"hyperparam_mutations[{key!r}] must be a list, a distribution, a function or a dict, got {one!r}"
            )


class Space:
    def __init__(self, param_space: dict[str, Any]) -> None:
        if not isinstance(param_space, dict):
            raise ValueError(f"param_space must be a dict, got {param_space!r}")
        self.constants = param_space
        self.parameters: list[Parameter] = []
        self.grid_size = 1
        self.has_grid = self.is_drawn = False
        self.needs_drawing = False  # Only Python can draw its values.
        for keys, leaf in leaves(param_space):
            self.constants = _replaced(self.constants, keys, None)
            parameter = Parameter(keys, leaf if isinstance(leaf, Float) else None)
            self.parameters.append(parameter)
            if not isinstance(leaf, Float | Function):
                parameter.values = list(leaf["grid_search"] if _is_grid(leaf) else leaf.categories)
                if not parameter.values:
                    raise ValueError(f"the parameter {parameter.name} must have at least one value")
            if _is_grid(leaf):
                parameter.indexes, parameter.stride = range(len(parameter.values)), self.grid_size
                self.grid_size *= len(parameter.values)
                self.has_grid = True
            self.needs_drawing |= isinstance(leaf, Function) or any(leaves(parameter.values))

    def draw(
        self, param_space: dict[str, Any], count: int, random: Any, mutations: Mapping[str, Any]
    ) -> list[str]:
        """Chooses the values of `count` trials now. Returns the names of the parameters with mutations."""
        candidates: dict[Keys, list[Any]] = {}
        for keys, domain in _mutations(mutations):
            candidates[keys] = (
                domain.categories
                if isinstance(domain, Categorical)
                else domain.sample(_Spec(self.constants), _MUTATION_SAMPLES, random)
            )
            try:
                _lookup(param_space, keys)
            except KeyError:
                param_space = _replaced(param_space, keys, domain)
            if all(parameter.keys != keys for parameter in self.parameters):
                self.parameters.append(Parameter(keys))
        configs = []
        for trial in range(count):
            config = param_space
            for grid in (parameter for parameter in self.parameters if parameter.indexes):
                config = _replaced(config, grid.keys, grid.values[trial // grid.stride % len(grid.values)])
            configs.append(_drawn(config, random))
        for parameter in self.parameters:
            parameter.fix(
                [_lookup(config, parameter.keys) for config in configs], candidates.get(parameter.keys, ())
            )
        self.is_drawn = True
        return [parameter.name for parameter in self.parameters if parameter.keys in candidates]

    def take_objects(self, param_space: dict[str, Any]) -> None:
        """Replaces the constants and the listed values of a restored sweep, which may have been references."""
        new = Space(param_space)
        pairs = list(zip(self.parameters, new.parameters, strict=False))
        is_same = all(
            old.keys == one.keys
            and (self.is_drawn or (old.distribution, len(old.values)) == (one.distribution, len(one.values)))
            for old, one in pairs
        )
        if (
            not is_same
            or len(new.parameters) > len(pairs)
            or (len(self.parameters) > len(pairs) and not self.is_drawn)
        ):
            raise ValueError(
                f"param_space must have the distributions with which the sweep began, those of {[old.name for old in self.parameters]}"
            )
        self.constants = new.constants
        for old, one in () if self.is_drawn else pairs:
            if any(
                type(value) in (bool, int, float, str) and value != other
                for value, other in zip(old.values, one.values, strict=True)
            ):
                raise ValueError(
                    f"the parameter {old.name} must have the values with which the sweep began, {old.values}, got {one.values}"
                )
            old.values = one.values

    def settings(self) -> dict[str, Any]:
        named: dict[str, Keys] = {}
        for one in self.parameters:
            if (keys := named.setdefault(one.name, one.keys)) != one.keys:
                raise ValueError(
                    f"the parameters at {list(keys)} and {list(one.keys)} of param_space would both be named {one.name}; rename one of the keys"
                )
        return {
            one.name: one.distribution.settings() if one.distribution else {"values": one.labels()}
            for one in self.parameters
        }

    def sequences(self) -> list[dict[str, Any]]:
        return [
            {"parameter": one.name, "indexes": list(one.indexes), "stride": one.stride}
            for one in self.parameters
            if one.indexes
        ]

    def initial_trial(self, point: Mapping[str, Any]) -> dict[str, Any]:
        """Converts an item of points_to_evaluate."""
        trial = {}
        for one in self.parameters:
            try:
                value = (
                    point[flat]
                    if (flat := "/".join(map(str, one.keys))) in point
                    else _lookup(point, one.keys)
                )
            except LookupError:
                continue
            if not one.distribution and value not in one.values:
                raise ValueError(
                    f"{one.name} in points_to_evaluate must be one of {one.values}, got {value!r}"
                )
            trial[one.name] = label_of(value) if one.distribution else one.labels()[one.values.index(value)]
        if unknown := [
            key for key in point if key.partition("/")[0] not in self.constants and key not in self.constants
        ]:
            raise ValueError(f"points_to_evaluate has the keys {unknown}, which param_space lacks")
        return trial

    def parameters_in(self, config: dict[str, Any]) -> dict[str, Any]:
        """Returns the values that are not constants. Slashes join their keys."""
        return {"/".join(map(str, one.keys)): _lookup(config, one.keys) for one in self.parameters}

    def config(self, coordinates: Coordinates) -> dict[str, Any]:
        config = dict(self.constants)
        for parameter, (position, number) in zip(self.parameters, coordinates, strict=True):
            config = _replaced(config, parameter.keys, parameter.value_at(position, number))
        return config
