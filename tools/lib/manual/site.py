"""Builds the site with MkDocs. The arguments are the troupe command and the output directory."""

import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from manual import TOP, ManualError, api, commands, diagrams, links, python_api
from manual.pages import Pages, api_page

Navigation = list[Any]
THEME = Path(__file__).with_name("theme")


def links_in(directory: Path, text: str) -> Iterator[tuple[str, str]]:
    """Yields the label and the site's page of each link in a page of this directory."""
    for label, link in re.findall(r"\[([^\]]+)\]\(([^)]+\.md)\)", text):
        yield label, Pages.site_path((directory / link).resolve().relative_to(TOP).as_posix())


def navigation(below: dict[str, Navigation]) -> Navigation:
    """The second-level headings of docs/README.md are the sections, and the links in their lists are the pages.

    `below` has the generated pages that belong under a page."""
    sections: Navigation = [{"Home": "index.md"}]
    for title, text in re.findall(r"(?ms)^## (.+?)\n(.*?)(?=^## |\Z)", (TOP / "docs/README.md").read_text()):
        pages = links_in(TOP / "docs", text)
        sections.append(
            {
                title: [
                    {label: [{"Overview": page}, *below[page]] if page in below else page}
                    for label, page in pages
                ]
            }
        )
    return sections


def pages_in(entries: Navigation) -> Iterator[str]:
    for entry in entries:
        for value in entry.values():
            yield from [value] if isinstance(value, str) else pages_in(value)


def configuration(entries: Navigation, output: Path) -> dict[str, Any]:
    def palette(scheme: str, preference: str, icon: str, other: str) -> dict[str, Any]:
        toggle = {"icon": f"material/{icon}", "name": f"Switch to {other} mode"}
        return {
            "scheme": scheme,
            "media": f"(prefers-color-scheme: {preference})",
            "primary": "indigo",
            "toggle": toggle,
        }

    return {
        "site_name": "Troupe",
        "site_dir": str(output),
        "use_directory_urls": False,
        "nav": entries,
        "theme": {
            "name": "material",
            "custom_dir": str(THEME),
            "font": False,
            "features": ["content.tabs.link", "navigation.tabs", "navigation.top"],
            "palette": [
                palette("default", "light", "weather-night", "dark"),
                palette("slate", "dark", "weather-sunny", "light"),
            ],
        },
        "extra": {"generator": False, "homepage": None},
        "extra_css": ["troupe.css"],
        "markdown_extensions": [
            "tables",
            "pymdownx.highlight",
            "pymdownx.superfences",
            {"pymdownx.tabbed": {"alternate_style": True}},
            {"toc": {"permalink": True, "toc_depth": 3}},
        ],  # fmt: skip
    }


def write_offline_search(site: Path) -> None:
    """A page that was opened as a file can neither fetch the index nor start a worker from a file, so a script has both."""
    (worker,) = (site / "assets/javascripts/workers").glob("search*.js")
    values = f"var __index = {(site / 'search/search_index.json').read_text()};\nvar __worker = {json.dumps(worker.read_text())};\n"
    (site / "search/search_index.js").write_text(values)


def remove_unused_files(site: Path) -> None:
    shutil.rmtree(site / "assets/javascripts/lunr")  # These are the stemmers of other languages.
    for path in [*site.rglob("*.map"), *site.glob("sitemap.xml*"), *site.glob("404.html")]:
        path.unlink()


def build(troupe: str, output: Path, scratch: Path) -> None:
    diagrams.check()
    headers = api.reference(scratch)
    index, subcommands = commands.reference(troupe)
    generated = {api_page(name): text for name, text in headers.items()} | {
        f"docs/reference/cli/{name}.md": text for name, text in subcommands.items()
    }
    python_index, modules = python_api.reference()
    generated |= {python_api.page_path(name): text for name, text in modules.items()}
    Pages(
        generated, {"docs/reference/cli.md": "\n" + index, "docs/reference/python.md": "\n" + python_index}
    ).write(scratch / "docs")

    entries = navigation({
        "reference/api.md": [{name: Pages.site_path(api_page(name))} for name in headers],
        "reference/python.md": [{name: Pages.site_path(python_api.page_path(name))} for name in modules],
        "reference/cli.md": [{name: f"reference/cli/{name}.md"} for name in sorted(subcommands)],
        "design/index.md": [{label: page} for label, page in links_in(TOP / "docs/design", (TOP / "docs/design/README.md").read_text())],
    })  # fmt: skip
    written = {Pages.site_path(path.relative_to(TOP).as_posix()) for path in (TOP / "docs").rglob("*.md")}
    if unlisted := written - set(pages_in(entries)):
        raise ManualError(f"docs/README.md or docs/design/README.md must list {', '.join(sorted(unlisted))}")
    (scratch / "mkdocs.yml").write_text(json.dumps(configuration(entries, output)))
    done = subprocess.run(
        [sys.executable, "-m", "mkdocs", "build", "--strict"],
        cwd=scratch,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    if done.returncode != 0:
        raise ManualError(f"MkDocs has reported:\n{done.stderr}{done.stdout}")
    write_offline_search(output)
    remove_unused_files(output)
    if faults := list(links.faults(output)):
        raise ManualError("\n".join(faults))


if __name__ == "__main__":
    try:
        with tempfile.TemporaryDirectory() as directory:
            build(sys.argv[1], Path(sys.argv[2]).resolve(), Path(directory))
    except (ManualError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"docs: {error}")
