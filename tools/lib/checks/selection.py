"""Decides which tests a run of tools/test consists of, and what must be built for them. These functions do no I/O."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import PurePath

from checks.build_graph import Unit
from checks.components import ALWAYS, components_of
from checks.suites import SLOW, Suite


@dataclass
class Filters:
    """The options of ctest that select tests. A test must match every expression of `labels`."""

    name: str | None = None
    excluded_name: str | None = None
    labels: list[str] = field(default_factory=list)
    excluded_labels: list[str] = field(default_factory=list)

    def ctest_options(self) -> list[str]:
        options = [word for label in self.labels for word in ("-L", label)]
        for option, value in (("-R", self.name), ("-E", self.excluded_name), ("-LE", "|".join(self.excluded_labels))):
            options += [option, value] if value else []
        return options

    def accepts_labels(self, labels: Iterable[str]) -> bool:
        def is_matched(expression: str) -> bool:
            return any(re.search(expression, label) for label in labels)

        return all(map(is_matched, self.labels)) and not any(map(is_matched, self.excluded_labels))

    def accepts_name(self, name: str) -> bool:
        is_excluded = self.excluded_name and re.search(self.excluded_name, name)
        return bool(re.search(self.name or "", name)) and not is_excluded

    def requests_slow(self) -> bool:
        return self.name is not None or any(SLOW in expression for expression in self.labels)

    def exclude_slow(self) -> None:
        self.excluded_labels.append(f"^{SLOW}$")

    def require_one_of(self, labels: Iterable[str]) -> None:
        self.labels.append(f"^({'|'.join(sorted(labels))})$")


def select_suites(suites: list[Suite], filters: Filters, names_of: Callable[[Suite], Iterable[str]]) -> list[Suite]:
    return [suite for suite in suites if filters.accepts_labels(suite.labels) and any(map(filters.accepts_name, names_of(suite)))]


def neighbors(path: str, units: list[Unit]) -> set[str]:
    """Returns the sources in the nearest directory that has any. They tell which programs a deleted source was part of."""
    sources = {name for unit in units for name in unit.sources}
    groups = ({name for name in sources if name.startswith(f"{directory}/")} for directory in PurePath(path).parents)
    return next(filter(None, groups), sources)


def affected_targets(affected: set[str], units: list[Unit]) -> set[str]:
    return {unit.target for unit in units if affected.intersection(unit.sources)}


def affected_components(affected: set[str], units: list[Unit], suites: list[Suite]) -> set[str]:
    """`affected` has the changed files and the files that include or import them."""
    components = set(ALWAYS)
    for path in affected:
        own = components_of(path)
        if own is None:
            return {suite.labels[0] for suite in suites}
        components |= own
    # The rules cover the product, whose command nearly every test runs.
    programs = affected_targets({path for path in affected if path.startswith(("tests/", "docs/", "examples/"))}, units)
    return components | {suite.labels[0] for suite in suites if programs.intersection(suite.needs)}
