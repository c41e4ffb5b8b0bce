"""Finds the public names of the Python package in its source. Nothing is imported, so neither the extension nor PyTorch is needed."""

import ast
import dataclasses
import functools
from collections.abc import Iterator
from pathlib import Path

from manual import ManualError

Function = ast.FunctionDef | ast.AsyncFunctionDef
FUNCTIONS = ast.FunctionDef, ast.AsyncFunctionDef


@dataclasses.dataclass(frozen=True)
class Module:
    name: str
    path: Path
    tree: ast.Module
    lines: tuple[str, ...]

    def comment_after(self, node: ast.stmt) -> str:
        comment = (
            self.lines[(node.end_lineno or node.lineno) - 1]
            .encode()[node.end_col_offset :]
            .decode()
            .strip()
            .removeprefix("#")
            .strip()
        )
        return "" if comment.startswith(("type:", "noqa")) else comment

    def imported_from(self, node: ast.ImportFrom) -> str:
        package = self.name.split(".") if self.path.stem == "__init__" else self.name.split(".")[:-1]
        return ".".join(
            [*(package[: len(package) + 1 - node.level] if node.level else []), *filter(None, [node.module])]
        )


@dataclasses.dataclass(frozen=True)
class Definition:
    """A class, a function or the assignment of a constant."""

    module: Module
    node: ast.stmt


def assignments(node: ast.stmt) -> Iterator[tuple[str, ast.expr | None]]:
    """Yields each name that the statement binds, with its value."""
    if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name):
        yield node.target.id, node.value
    if not isinstance(node, ast.Assign):
        return
    for target in node.targets:
        if isinstance(target, ast.Name):
            yield target.id, node.value
        elif isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple):
            yield from (
                (ast.unparse(name), value) for name, value in zip(target.elts, node.value.elts, strict=True)
            )


def names_of(node: ast.stmt) -> list[str]:
    return (
        [node.name]
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef)
        else [name for name, _ in assignments(node)]
    )


class Package:
    """The modules below `directory`, which is the one that Python would have in its path."""

    def __init__(self, directory: Path) -> None:
        paths = sorted([*directory.rglob("*.py"), *directory.rglob("*.pyi")])
        self._paths = {
            ".".join(path.relative_to(directory).with_suffix("").parts).removesuffix(".__init__"): path
            for path in paths
        }
        self.module = functools.cache(self._parse)

    def _parse(self, name: str) -> Module:
        text = self._paths[name].read_text()
        return Module(name, self._paths[name], ast.parse(text), tuple(text.split("\n")))

    def public_modules(self) -> list[str]:
        return [name for name in self._paths if "._" not in f".{name}"]

    def exported_names(self, module: Module) -> list[str]:
        """Returns `__all__`, or else the names that the module itself defines without an underscore."""
        for node in module.tree.body:
            if value := dict(assignments(node)).get("__all__"):
                return list(ast.literal_eval(value))
        return list(
            dict.fromkeys(
                name for node in module.tree.body for name in names_of(node) if not name.startswith("_")
            )
        )

    def lookup(self, module: Module, name: str) -> Definition | Module | None:
        """Follows imports and aliases. Of several overloads, it returns the implementation. It returns None for a name from another package."""
        for node in reversed(module.tree.body):
            if isinstance(node, ast.ImportFrom):
                for alias in node.names:
                    if (alias.asname or alias.name) == name:
                        return self._imported(module.imported_from(node), alias.name)
            elif name in names_of(node):
                value = dict(assignments(node)).get(name)
                return (value and self.evaluate(module, value)) or Definition(module, node)
        return None

    def _imported(self, module: str, name: str) -> Definition | Module | None:
        if f"{module}.{name}" in self._paths:
            return self.module(f"{module}.{name}")
        return self.lookup(self.module(module), name) if module in self._paths else None

    def evaluate(self, module: Module, expression: ast.expr) -> Definition | Module | None:
        """Resolves an expression such as `Result` or `_runs.Result`."""
        if isinstance(expression, ast.Name):
            return self.lookup(module, expression.id)
        if isinstance(expression, ast.Attribute) and isinstance(
            owner := self.evaluate(module, expression.value), Module
        ):
            return self.lookup(owner, expression.attr)
        return None

    def find(self, module: str, name: str) -> Definition | Module:
        if (found := self._imported(module, name)) is None:
            raise ManualError(f"{module} exports {name}, but the package does not define it")
        return found

    def bases(self, definition: Definition) -> list[Definition]:
        """Returns the base classes that the package defines."""
        assert isinstance(definition.node, ast.ClassDef)
        return [
            base
            for one in definition.node.bases
            if isinstance(base := self.evaluate(definition.module, one), Definition)
        ]
