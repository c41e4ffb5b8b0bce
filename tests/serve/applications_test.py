"""Applications beside models and each other: routing, keys, settings, and what happens around an update."""

import json
import re
import shutil
import socket
import sys
import unittest
from pathlib import Path
from urllib.parse import urlsplit

from support import serving
from support.processes import troupe
from support.waiting import wait_until

ECHO = """
import json
async def app(scope, receive, send):
    assert scope["type"] == "http"
    await send({"type": "http.response.start", "status": 200})
    if scope["path"].endswith("/broken"):
        await send({"type": "http.response.body", "body": b"half", "more_body": True})
        raise RuntimeError("broken")
    headers = {name.decode(): value.decode() for name, value in scope["headers"] if name in (b"authorization", b"x-api-key")}
    await send({"type": "http.response.body", "body": json.dumps([scope["root_path"], scope["path"], headers, scope["scheme"], scope["client"][0]]).encode()})
"""
FILES = """
import json, os
async def app(scope, receive, send):
    assert scope["type"] == "http"
    listing = {name: os.listdir(name) for name in ("uploads", "logs/old", "static", "static/.well-known")}
    for name in ("app.db", "seed.db"):
        with open(name, "a") as file: file.write("row")
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": json.dumps(listing).encode()})
"""
CLASSES = """
import json, pathlib
import numpy
from troupe import serve

@serve.deployment(user_config={"factor": 1})
class Notes:
    def reconfigure(self, config): self.factor = config["factor"]
    def find(self): return next(iter(()))
    def write(self, path): pathlib.Path(path).touch()
    async def scaled(self):
        return ((await serve.get_model_handle("scale").remote({"x": numpy.ones((1, 4), "float32")}))["scaled"] * self.factor).tolist()

async def routes(scope, receive, send):
    if scope["type"] == "http":
        if scope["path"] == "/find":
            await serve.get_deployment_handle("Notes").find.remote()
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": json.dumps(await serve.get_deployment_handle("Notes").scaled.remote()).encode()})

@serve.deployment
@serve.ingress(routes)
class Front:
    def __init__(self, notes): self.notes = notes
    async def __del__(self): await self.notes.write.remote(FAREWELL)

app = Front.bind(Notes.bind())
"""


class Applications(unittest.TestCase):
    def config(self, name, code, *settings):
        self.addCleanup(troupe, "serve", "delete", name, status=None)
        file = Path(serving.write_config(f"name: {name}", "application: main:app", *settings))
        file.with_name("main.py").write_text(code)
        return str(file)

    def deploy(self, *arguments, options=()):
        url = urlsplit(serving.deploy(self.config(*arguments), "--port", "0", *options))
        return f"http://{url.netloc}"

    def test_the_longest_prefix_wins_and_models_keep_their_routes(self):
        root = self.deploy("root", ECHO)
        self.deploy("shop", ECHO, "route_prefix: /shop/")
        serving.push("greet", {"model.py": "def handle(model, request): return 'hello'"})
        serving.deploy("greet")
        self.addCleanup(troupe, "serve", "delete", "greet")
        for path, prefix in (
            ("/shop", "/shop"),
            ("/shop/a", "/shop"),
            ("/shopping", ""),
            ("/health", ""),
            ("/v1/items", ""),
            ("/v2/users", ""),
        ):
            self.assertEqual(json.loads(serving.fetch(root + path)[1])[:2], [prefix, path])
        self.assertEqual(
            [serving.fetch(root + path)[1] for path in ("/greet", "/v2/health/live")],
            ["hello", '{"live":true}'],
        )
        self.assertIn(
            "the route prefix /shop is used by the deployment shop",
            serving.deploy_error(self.config("other", ECHO, "route_prefix: /shop")),
        )

    def test_a_failed_stream_is_reset_for_an_old_client(self):
        url = urlsplit(self.deploy("root", ECHO))
        with (
            socket.create_connection((url.hostname, url.port)) as client,
            self.assertRaises(ConnectionResetError),
        ):
            client.sendall(b"GET /broken HTTP/1.0\r\n\r\n")
            client.makefile("rb").read()

    def test_the_application_keeps_its_own_authorization(self):
        self.deploy("root", ECHO)
        troupe("serve", "stop")
        self.addCleanup(troupe, "serve", "stop")
        (keys := serving.temporary_directory() / "keys").write_text("secret\n")
        root = self.deploy("root", ECHO, options=("--key-file", str(keys)))
        self.assertEqual(
            [
                serving.fetch(root + path, Authorization="Bearer own")[0]
                for path in ("/", "/health", "/v2/models/root/ready")
            ],
            [401] * 3,
        )
        self.assertEqual(json.loads(serving.fetch(root, Authorization="Bearer secret")[1])[2], {})
        self.assertEqual(
            json.loads(serving.fetch(root, Authorization="Bearer own", **{"x-api-key": "secret"})[1])[2],
            {"authorization": "Bearer own"},
        )

    def test_forwarded_headers_count_only_from_a_trusted_proxy(self):
        root = self.deploy("root", ECHO)
        self.deploy("shop", ECHO, "route_prefix: /shop", "env: {FORWARDED_ALLOW_IPS: 192.0.2.0/24}")
        headers = {"X-Forwarded-Proto": "https", "X-Forwarded-For": "192.0.2.1, [2001:db8::2]:80, 127.0.0.1"}
        self.assertEqual(json.loads(serving.fetch(root, **headers)[1])[3:], ["https", "2001:db8::2"])
        self.assertEqual(json.loads(serving.fetch(root + "/shop", **headers)[1])[3:], ["http", "127.0.0.1"])

    def test_directories_and_written_files_are_kept(self):
        config = Path(self.config("files", FILES))
        config.with_name("uploads").mkdir()
        for name in ("logs/old/.gitkeep", "static/.well-known/security.txt", "static/.secret", "seed.db"):
            (config.parent / name).parent.mkdir(parents=True, exist_ok=True)
            (config.parent / name).touch()
        listing = json.loads(serving.fetch(serving.deploy(str(config), "--port", "0"))[1])
        self.assertEqual(
            listing,
            {
                "uploads": [],
                "logs/old": [],
                "static": [".well-known"],
                "static/.well-known": ["security.txt"],
            },
        )
        self.deploy("files", ECHO, options=["--leave-files"])
        kept = wait_until(
            lambda: re.search(r"are kept in (\S+): app.db, seed.db;", troupe("events").stdout),
            "the event that names the files",
        )
        self.assertEqual(sorted(path.name for path in Path(kept[1]).iterdir()), ["app.db", "seed.db"])

    def test_mistakes_are_named(self):
        for code, settings, message in (
            ("app = 1", (), "must be an ASGI application"),
            ("import no_such_package", (), "No module named 'no_such_package'"),
            (ECHO, ("batching: {size: 2}",), "takes no `batching`"),
            (ECHO, ("route_prefix: shop",), "route_prefix must be none, or a path"),
            (ECHO, ("members: {a: {cpus: 1}}",), "is a plain ASGI application"),
        ):
            self.assertIn(message, serving.deploy_error(self.config("wrong", code, *settings)))

    def test_classes_call_a_program_and_each_other_until_their_end(self):
        settings = [f"python: {sys.executable}", serving.package_setting()]
        troupe("model", "push", "scale", shutil.which("snippet_model"))
        serving.deploy("scale", "--port", "0")
        self.addCleanup(troupe, "serve", "delete", "scale")
        farewell = serving.temporary_directory() / "farewell"
        code = f"FAREWELL = {str(farewell)!r}\n{CLASSES}"
        root = self.deploy(
            "classes",
            code,
            *settings,
            "members: {Front: {cpus: 1}, Notes: {replicas: 2, user_config: {factor: 5}}}",
        )
        self.assertEqual(serving.fetch(root + "/"), (200, "[[10.0, 10.0, 10.0, 10.0]]"))
        self.assertEqual(
            serving.fetch(root + "/find")[0], 500
        )  # StopIteration must not leave the call unanswered.
        self.assertEqual(
            {name: one["ready"] for name, one in serving.status_of("classes")["members"].items()},
            {"Front": 1, "Notes": 2},
        )
        self.assertIn(
            'members must name Front, Notes, got "Note"',
            serving.deploy_error(self.config("classes", code, *settings, "members: {Note: {cpus: 1}}")),
        )
        self.assertFalse(farewell.exists())
        self.deploy("classes", code, *settings)
        wait_until(farewell.exists, "the call of the old version's destructor")


if __name__ == "__main__":
    unittest.main()
