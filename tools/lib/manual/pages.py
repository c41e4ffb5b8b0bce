"""Collects the pages of the site.

Links in the repository also lead to headers, examples and other files outside of docs/. The site has a page for each of
those, so that it needs neither the repository nor a network."""

import posixpath
import re
from pathlib import Path

from manual import TOP, ManualError
from manual.api import public_headers
from manual.markdown import code_block, escape, replace_links, with_language_tabs

DOWNLOADS = (".png", ".svg", ".json", ".yml")
LANGUAGES = {".h": "cpp", ".cpp": "cpp", ".py": "python", ".yaml": "yaml"}


def api_page(header: str) -> str:
    return f"docs/reference/api/{header.removesuffix('.h')}.md"


class Pages:
    """All paths are relative to the repository, except those that `site_path` returns."""

    def __init__(self, generated: dict[str, str], appended: dict[str, str]) -> None:
        self._generated = generated
        self._appended = appended
        self._headers = public_headers()
        self._queue = [path.relative_to(TOP).as_posix() for path in sorted((TOP / "docs").rglob("*.md"))] + [
            *generated,
            "CONTRIBUTING.md",
        ]

    def _resolve(self, path: str) -> str:
        if path in self._headers:
            return api_page(self._headers[path])
        return f"{path}/README.md" if (TOP / path / "README.md").is_file() else path

    @staticmethod
    def site_path(path: str) -> str:
        name = path.removeprefix("docs/") if path.startswith("docs/") else f"source/{path}"
        name = name.replace("README.md", "index.md")
        return name if name.endswith((".md", *DOWNLOADS)) else f"{name}.md"

    def _link(self, page: str, target: str) -> str:
        path, separator, anchor = target.partition("#")
        if ":" in target or not path:
            return target
        path = self._resolve(posixpath.normpath(posixpath.join("/", posixpath.dirname(page), path))[1:])
        if path not in self._generated and not (TOP / path).exists():
            raise ManualError(f"{page} links to {target}, which does not exist")
        if path not in self._queue:
            self._queue.append(path)
        return (
            posixpath.relpath(self.site_path(path), posixpath.dirname(self.site_path(page)) or ".")
            + separator
            + anchor
        )

    def _content(self, path: str) -> bytes:
        source = TOP / path
        if path.endswith(DOWNLOADS):
            return source.read_bytes()
        if path.endswith(".md"):
            text = self._generated.get(path) or source.read_text() + self._appended.get(path, "")
            text = re.sub(r"(?ms)^<!--.*?-->$", "", text)  # These are for the tests of the guides.
            return with_language_tabs(replace_links(text, lambda target: self._link(path, target))).encode()
        text = (
            "\n".join(sorted(one.name for one in source.iterdir())) if source.is_dir() else source.read_text()
        )
        return f"# {escape(path)}\n\n{code_block(text, LANGUAGES.get(source.suffix, 'text'))}\n".encode()

    def write(self, directory: Path) -> None:
        for path in self._queue:  # It grows while the links are rewritten.
            target = directory / self.site_path(path)
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(self._content(path))
