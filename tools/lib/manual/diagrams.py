"""Renders the Graphviz files of docs/pictures. The SVG files are committed, so that the repository shows them."""

import hashlib
import subprocess
from pathlib import Path

from manual import TOP, ManualError

STYLE = ["-Gbgcolor=white", "-Gpad=0.2", "-Gfontname=Helvetica", "-Gfontsize=12", "-Nfontname=Helvetica", "-Nfontsize=12", "-Nshape=box",
         "-Nstyle=rounded,filled", "-Nfillcolor=#e8eaf6", "-Ncolor=#3f51b5", "-Efontname=Helvetica", "-Efontsize=11", "-Ecolor=#555555"]  # fmt: skip


def sources() -> list[Path]:
    return sorted((TOP / "docs/pictures").glob("*.dot"))


def stamp(source: Path) -> str:
    return f"<!-- source {hashlib.sha256(source.read_bytes()).hexdigest()} -->\n"


def render() -> None:
    for source in sources():
        svg = subprocess.run(
            ["dot", "-Tsvg", *STYLE, source], stdout=subprocess.PIPE, text=True, check=True, timeout=60
        ).stdout
        source.with_suffix(".svg").write_text(svg[svg.index("<svg") :] + stamp(source))


def check() -> None:
    for source in sources():
        svg = source.with_suffix(".svg")
        if not svg.exists() or not svg.read_text().endswith(stamp(source)):
            raise ManualError(
                f"{svg.relative_to(TOP)} does not match {source.name}; run tools/docs --diagrams"
            )
