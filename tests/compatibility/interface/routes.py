"""Asks a running dashboard and gateway for their routes. A section is a server, and an entry is a method and a path.

A route exists if its answer differs from the answer to the same path with an unknown last part."""

import http.client
import json
import re
import urllib.parse
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from interface.command import TIMEOUT, UNKNOWN, Command
from interface.entries import Entries

MODEL = "model"
PREFIXES = {
    "dashboard": ("/", "/api/", "/api/stop/", "/api/hold/", "/api/release/"),
    "gateway": ("/", "/v1/", "/v2/", "/v2/models/", "/v2/repository/", *(f"/v2/{part}/{MODEL}/" for part in ("models", "repository/models"))),
}
VERSION = f"/v2/models/{MODEL}/versions/1/"
# These paths end with a name that the client chooses, or have no last part.
FIXED = {"dashboard": ("/",), "gateway": (f"/{MODEL}", f"/v1/models/{MODEL}", f"/v2/models/{MODEL}", VERSION.rstrip("/"))}
# The gateway answers this path differently from an unknown one, but only to refuse it.
REFUSED = {"/v1/lora"}
# It names nothing that exists, so that the dashboard's actions have no effect.
BODY = json.dumps({"target": "nothing"})


@dataclass
class Server:
    address: str
    headers: dict[str, str] = field(default_factory=lambda: {"Content-Type": "application/json"})

    def ask(self, method: str, path: str) -> tuple[int, str]:
        """Returns the status, and the text of an error. The dashboard's cookie is kept for later requests."""
        connection = http.client.HTTPConnection(self.address, timeout=TIMEOUT)
        try:
            connection.request(method, path, BODY if method == "POST" else None, self.headers)
            response = connection.getresponse()
            if cookie := response.getheader("Set-Cookie"):
                self.headers["Cookie"] = cookie.partition(";")[0]
            return response.status, response.read().decode() if response.status >= http.HTTPStatus.BAD_REQUEST else ""
        finally:
            connection.close()

    def has(self, route: str) -> bool:
        method, path = route.split()
        parent, _, last = path.rpartition("/")
        status, error = self.ask(method, path)
        other_status, other_error = self.ask(method, f"{parent}/{UNKNOWN}")
        return status != http.HTTPStatus.METHOD_NOT_ALLOWED and (status, error) != (other_status, other_error.replace(UNKNOWN, last))


def url_in(text: str) -> urllib.parse.SplitResult:
    return urllib.parse.urlsplit(str(re.findall(r'http://[^\s",]+', text)[0]))


@contextmanager
def running_servers(troupe: Command) -> Iterator[dict[str, Server]]:
    (troupe.directory / MODEL).mkdir()
    (troupe.directory / MODEL / "model.py").write_text("def handle(model, request):\n    return 'text'\n")
    node = ("node", "--name", "only", "--cpus", "2", "--object-memory", "16MiB")
    with (
        troupe.service("head", "--heartbeat-timeout", "30000", is_ready=("dashboard",)),
        troupe.service(*node, is_ready=("job", "submit", "--wait", "--", "true")),
    ):
        link = url_in(troupe.output("dashboard"))
        dashboard = Server(link.netloc)
        dashboard.ask("GET", f"{link.path}?{link.query}")
        dashboard.headers["Authorization"] = f"Bearer {(troupe.directory / 'home' / 'token').read_text().strip()}"
        troupe.output("model", "push", MODEL, MODEL)
        yield {"dashboard": dashboard, "gateway": Server(url_in(troupe.output("serve", "deploy", MODEL, "--port", "0")).netloc)}


def candidate_paths(source: Path, server: str) -> set[str]:
    """Combines the prefixes with the words in the sources of a release. The dashboard's own files are no routes."""
    directories = ("dashboard",) if server == "dashboard" else ("gateway", "openai")
    files = (path for top in ("actors", "tools") for path in (source / top).rglob("*.cpp") if path.parent.name in directories)
    words = {word for path in files for word in re.findall(r'"(/?[a-z][a-z0-9_/]*[a-z0-9])"', path.read_text())}
    prefixes = (*PREFIXES[server], VERSION) if server == "gateway" else PREFIXES[server]
    paths = {prefix + word.lstrip("/") for prefix in prefixes for word in words if "/" not in word[1:]}
    return (paths | {word for word in words if word.startswith("/")} | set(FIXED[server])) - REFUSED


def record(troupe: Command, source: Path) -> Entries:
    entries: Entries = {}
    with running_servers(troupe) as servers:
        for name, server in servers.items():
            found = {route for path in candidate_paths(source, name) for method in ("GET", "POST") if server.has(route := f"{method} {path}")}
            # Some routes ignore the method.
            entries[name] = {route for route in found if route.startswith("GET") or route.replace("POST", "GET") not in found}
    return entries


def find_breaks(recorded: Entries, servers: dict[str, Server]) -> Iterator[tuple[str, str]]:
    for name, routes in sorted(recorded.items()):
        yield from ((name, route) for route in sorted(routes) if not servers[name].has(route))
