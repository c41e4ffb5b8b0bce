"""Decides which tests a run of tools/test consists of, and what must be built for them. These functions do no I/O."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import PurePath

from checks.build_graph import Dependencies, Unit
from checks.components import ALWAYS, FOUNDATIONS, OF_THE_WHOLE_PRODUCT, PRODUCT, components_of
from checks.suites import EXTENDED, SLOW, Suite, Test


@dataclass
class Filters:
    """The options of ctest that select tests. A test must match every expression of `labels`."""

    name: str | None = None
    excluded_name: str | None = None
    labels: list[str] = field(default_factory=list)
    excluded_labels: list[str] = field(default_factory=list)

    def accepts_labels(self, labels: Iterable[str]) -> bool:
        def is_matched(expression: str) -> bool:
            return any(re.search(expression, label) for label in labels)

        return all(map(is_matched, self.labels)) and not any(map(is_matched, self.excluded_labels))

    def accepts_name(self, name: str) -> bool:
        is_excluded = self.excluded_name and re.search(self.excluded_name, name)
        return bool(re.search(self.name or "", name)) and not is_excluded

    def accepts(self, test: Test) -> bool:
        return self.accepts_labels(test.labels) and self.accepts_name(test.name)

    def restrict_to_tier(self, tier: str) -> None:
        """A filter by name selects tests of any tier. A filter by label also selects extended tests, and slow ones if it names them."""
        requests_slow = self.name is not None or any(SLOW in expression for expression in self.labels)
        if tier == "quick" and self.name is None and not self.labels:
            self.excluded_labels.append(f"^{EXTENDED}$")
        if tier == "remaining":
            self.require_one_of([EXTENDED])
        if tier != "all" and not requests_slow:
            self.excluded_labels.append(f"^{SLOW}$")

    def require_one_of(self, labels: Iterable[str]) -> None:
        self.labels.append(f"^({'|'.join(sorted(labels))})$")


def select_suites(
    suites: list[Suite], filters: Filters, names_of: Callable[[Suite], Iterable[str]]
) -> list[Suite]:
    return [
        suite
        for suite in suites
        if filters.accepts_labels(suite.labels) and any(map(filters.accepts_name, names_of(suite)))
    ]


def neighbors(path: str, units: list[Unit]) -> set[str]:
    """Returns the sources in the nearest directory that has any. They tell which programs a deleted source was part of."""
    sources = {name for unit in units for name in unit.sources}
    groups = (
        {name for name in sources if name.startswith(f"{directory}/")} for directory in PurePath(path).parents
    )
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
    programs = affected_targets(
        {path for path in affected if path.startswith(("tests/", "docs/", "examples/"))}, units
    )
    return components | {suite.labels[0] for suite in suites if programs.intersection(suite.needs)}


def affected_files(
    changed: set[str], files: set[str], dependencies: Dependencies, units: list[Unit]
) -> set[str]:
    """Returns the changed files, those that include or import them, and the neighbors of deleted sources."""
    return dependencies.with_dependents(changed).union(
        *(neighbors(name, units) for name in changed - files if name.endswith(".cpp"))
    )


def components_for_ci(
    changed: set[str], files: set[str], dependencies: Dependencies, units: list[Unit], suites: list[Suite]
) -> set[str]:
    """Errs on the side of more components than `affected_components`, because nothing runs the tests that CI leaves out.

    A source of the product may change the behavior of anything that includes a header of its directory."""
    product = {name for name in changed if name.startswith(PRODUCT) and not name.endswith(".md")}
    if any(name.startswith(FOUNDATIONS) for name in product):
        return {suite.labels[0] for suite in suites}
    directories = {PurePath(name).parent for name in product if name.endswith(".cpp")}
    headers = {name for name in files if name.endswith(".h") and PurePath(name).parent in directories}
    components = affected_components(
        affected_files(changed | headers, files, dependencies, units), units, suites
    )
    return components | OF_THE_WHOLE_PRODUCT if product else components
