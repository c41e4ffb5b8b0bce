"""An existing FastAPI application behind the gateway, compared with the same one on uvicorn."""

import concurrent.futures
import http.client
import json
import socket
import sys
import threading

import httpx
from support.ecosystem import TIMEOUT_SECONDS
from support.waiting import wait_until

from . import gateway

MAIN = """
import asyncio, contextlib, pathlib
from fastapi import BackgroundTasks, FastAPI, Request, Response, WebSocket
from fastapi.middleware.gzip import GZipMiddleware
from fastapi.responses import StreamingResponse
from fastapi.staticfiles import StaticFiles
from pydantic import BaseModel
from shop.settings import VERSION, NOTES

@contextlib.asynccontextmanager
async def lifespan(app):
    yield {"greeting": pathlib.Path("static/hello.txt").read_text()[:5]}
    (NOTES / f"stopped{VERSION}").touch()

app = FastAPI(lifespan=lifespan)
app.add_middleware(GZipMiddleware)
app.mount("/static", StaticFiles(directory="static"))

class Item(BaseModel):
    model: str

@app.get("/health")
def health(request: Request):
    return {"greeting": request.state.greeting, "client": request.client.host, "url": request.url.path}

@app.get("/version")
async def version():
    await asyncio.sleep(0.01)
    return VERSION

@app.post("/v1/chat/completions", status_code=202)
async def chat(item: Item, tasks: BackgroundTasks, response: Response):
    tasks.add_task((NOTES / item.model).touch)
    response.set_cookie("a", "1")
    response.set_cookie("b", "2")
    return item

@app.put("/v2/files/{name:path}")
async def size(name: str, request: Request):
    return name, len(await request.body()), request.query_params.multi_items()

@app.get("/events")
async def events(fails: bool = False):
    async def lines():
        yield f"data: {VERSION}\\n\\n"
        while not fails and not (NOTES / "go").exists():
            await asyncio.sleep(0.01)
        yield f"data: {VERSION // (not fails)}\\n\\n"
    return StreamingResponse(lines(), 201, media_type="text/event-stream")

@app.get("/broken")
def broken():
    raise ValueError("a secret")

@app.websocket("/live")
async def live(websocket: WebSocket):
    await websocket.accept()
"""
REQUESTS = [
    ("GET", "/health", {}), ("GET", "/docs", {}), ("GET", "/openapi.json", {}), ("GET", "/broken", {}), ("GET", "/none", {}), ("POST", "/version", {}),
    ("POST", "/v1/chat/completions", {"json": {"model": "task"}}), ("POST", "/v1/chat/completions", {"json": {}}), ("GET", "/health/", {}),
    ("PUT", "/v2/files/a%20b/%C3%A9%00?x=1&x=%26", {"content": bytes(5_000_000)}), ("GET", "/static/hello.txt", {}),
    ("GET", "/static/hello.txt", {"headers": {"accept-encoding": "identity"}}), ("HEAD", "/static/hello.txt", {"headers": {"accept-encoding": "identity"}}),
    ("GET", "/static/hello.txt", {"headers": {"range": "bytes=1-3"}}),
]  # fmt: skip


class Applications(gateway.GatewayCase):
    def write(self, version):
        for path, text in {
            "main.py": MAIN,
            "static/hello.txt": "hello" * 100_000,
            "shop/__init__.py": "",
            "venv/pyvenv.cfg": "",
            "venv/lib/large": "x",
            "shop/settings.py": f"import pathlib\nVERSION, NOTES = {version}, pathlib.Path({str(self.work)!r})",
        }.items():
            (file := self.work / "project" / path).parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)

    def deploy_project(self, version, status=0):
        self.write(version)
        output = self.call(
            "troupe", "serve", "deploy", "main:app", "--app-dir", "project", "--port", "0", status=status
        )
        self.root = json.loads(self.call("troupe", "serve", "status", "--json").splitlines()[-1])[
            "addresses"
        ][0].rstrip("/")
        return output

    def responses(self, root):
        with httpx.Client(base_url=root, timeout=TIMEOUT_SECONDS, headers={"connection": "close"}) as client:
            responses = [client.request(method, path, **options) for method, path, options in REQUESTS]
        return [
            (
                one.status_code,
                one.headers.get("content-type"),
                one.headers.get_list("set-cookie"),
                one.headers.get("location", "").removeprefix(root),
                one.headers["content-length"] if one.request.method == "HEAD" else one.content,
            )
            for one in responses
        ]

    def test_the_responses_are_those_of_uvicorn(self):
        self.assertIn("WebSockets are not supported, so /live is not served", self.deploy_project(1))
        with socket.create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        self.start("env", "-C", "project", sys.executable, "-m", "uvicorn", "main:app", "--port", str(port))
        wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None)
        actual = self.responses(self.root)
        wait_until((self.work / "task").exists, "the background task")
        for request, ours, theirs in zip(
            REQUESTS, actual, self.responses(f"http://127.0.0.1:{port}"), strict=True
        ):
            self.assertEqual(ours, theirs, request[:2])
        with self.assertRaises(httpx.RemoteProtocolError):
            httpx.get(self.root + "/events?fails=true", timeout=TIMEOUT_SECONDS)
        self.call("troupe", "model", "pull", "project", "pulled")
        self.assertEqual(
            sorted(path.name for path in (self.work / "pulled").iterdir()), ["main.py", "shop", "static"]
        )

    def test_an_update_under_load_fails_no_request(self):
        self.deploy_project(1)
        stop = threading.Event()

        def keep_asking():
            connection, seen = (
                http.client.HTTPConnection(self.root.removeprefix("http://"), timeout=TIMEOUT_SECONDS),
                [],
            )
            while not stop.is_set() or seen[-1:] != [(200, b"2")]:
                connection.request("GET", "/version")
                response = connection.getresponse()
                seen.append((response.status, response.read()))
            connection.close()
            return set(seen)

        with (
            concurrent.futures.ThreadPoolExecutor(4) as clients,
            httpx.stream("GET", self.root + "/events", timeout=TIMEOUT_SECONDS) as stream,
        ):
            lines = filter(None, stream.iter_lines())
            self.assertEqual((stream.status_code, next(lines)), (201, "data: 1"))
            running = [clients.submit(keep_asking) for _ in range(4)]
            try:
                self.assertIn("NameError", self.deploy_project("missing", status=1))
                self.deploy_project(2)
            finally:
                stop.set()
            self.assertEqual(
                set().union(*(client.result() for client in running)), {(200, b"1"), (200, b"2")}
            )
            self.assertFalse((self.work / "stopped1").exists())
            (self.work / "go").touch()
            self.assertEqual(list(lines), ["data: 1"])
        wait_until((self.work / "stopped1").exists, "the shutdown of the first version")
        self.call("troupe", "serve", "rollback", "project")
        self.assertEqual(httpx.get(self.root + "/version", timeout=TIMEOUT_SECONDS).json(), 1)
