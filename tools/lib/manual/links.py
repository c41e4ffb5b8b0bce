"""Checks the built site: every link and anchor exists, and no page loads anything from another host."""

import functools
import os
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str | None] = set()
        self.references: set[tuple[str, str]] = set()  # A tag and a URL.
        self.feed(path.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.add(dict(attrs).get("id"))
        self.references |= {(tag, url) for name, url in attrs if name in ("href", "src") and url}


def faults(site: Path) -> Iterator[str]:
    read = functools.cache(Page)
    exists = functools.cache(os.path.isfile)
    for path in sorted(site.rglob("*.html")):
        for tag, url in sorted(read(path).references):
            parts = urlsplit(url)
            target = Path(os.path.normpath(path.parent / unquote(parts.path))) if parts.path else path
            if parts.scheme or parts.netloc:
                if tag != "a" and parts.scheme != "data":
                    yield f"{path.relative_to(site)} loads {url} from the network"
            elif not exists(target) or (
                parts.fragment and unquote(parts.fragment) not in read(target).anchors
            ):
                yield f"{path.relative_to(site)}: the link to {url} is broken"
