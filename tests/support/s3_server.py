"""An S3 server on loopback: moto, behind a proxy that rejects every request whose signature violates the published
rules (Signature Version 4)."""

import hashlib
import hmac
import http.client
import http.server
import os
import threading
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path

from moto.server import ThreadedMotoServer

KEY, SECRET, REGION = "troupe", "a+secret/with=signs", "eu-central-1"
PLAIN = "-_.~"
Response = tuple[int, dict[str, str], bytes]


@dataclass
class Request:
    method: str
    target: str
    headers: dict[str, str]

    def scope(self) -> list[str]:
        """Returns the access key, the day and the region of the signature."""
        return self.headers.get("authorization", "").partition("Credential=")[2].split("/")[:3]


def error(status: int, code: str, message: str = "") -> Response:
    return status, {}, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


def isolated_environment(home: Path) -> dict[str, str]:
    """Returns this process's environment without the user's AWS settings and proxies."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "TROUPE_S3_"))}
    return {name: value for name, value in kept.items() if not name.lower().endswith("_proxy")} | {
        "HOME": str(home)
    }


def keyed(key: bytes, text: str) -> bytes:
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


def signature_of(method: str, target: str, headers: dict[str, str], signed: str, date: str) -> str:
    path, _, query = target.partition("?")
    fields = sorted(
        (urllib.parse.quote(name, safe=PLAIN), urllib.parse.quote(value, safe=PLAIN))
        for name, value in urllib.parse.parse_qsl(query, keep_blank_values=True)
    )
    canonical = [
        method,
        urllib.parse.quote(urllib.parse.unquote(path), safe="/" + PLAIN),
        "&".join("=".join(one) for one in fields),
    ]
    canonical += [f"{name}:{' '.join(headers[name].split())}" for name in signed.split(";")]
    canonical += ["", signed, headers["x-amz-content-sha256"]]
    day, scope = date[:8], f"{date[:8]}/{REGION}/s3/aws4_request"
    text = "\n".join(
        ["AWS4-HMAC-SHA256", date, scope, hashlib.sha256("\n".join(canonical).encode()).hexdigest()]
    )
    key = b"AWS4" + SECRET.encode()
    for part in (day, REGION, "s3", "aws4_request"):
        key = keyed(key, part)
    return keyed(key, text).hex()


def signature_error(method: str, target: str, headers: dict[str, str], body: bytes) -> str:
    arguments = headers.get("authorization", "").split(" ", 1)
    if len(arguments) != 2:
        return "not signed"
    fields = dict(part.strip().split("=", 1) for part in arguments[1].split(","))
    signed = fields["SignedHeaders"]
    left = [name for name in headers if name.startswith("x-amz-") and name not in signed.split(";")]
    if left:
        return "not signed: " + ", ".join(left)
    if headers.get("x-amz-content-sha256") != hashlib.sha256(body).hexdigest():
        return "the content has another hash"
    if fields["Signature"] != signature_of(method, target, headers, signed, headers["x-amz-date"]):
        return "the signature is wrong"
    return ""


class Store:
    """The store starts with one bucket, `runs`."""

    def __init__(self) -> None:
        self.moto = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
        self.moto.start()
        _, self.port = self.moto.get_host_and_port()
        self.refused: list[str] = []
        self.loses_responses = False  # If true, successful conditional writes return an error.
        self.requests: list[Request] = []
        self.intercept: Callable[[Request], Response | None] = lambda _: None  # A response replaces moto's.
        store = self

        class Proxy(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def log_message(self, format: str, *args: object) -> None:  # noqa: A002
                pass

            def handle_request(self) -> None:
                body = self.rfile.read(int(self.headers.get("content-length") or 0))
                headers = {name.lower(): value for name, value in self.headers.items()}
                request = Request(self.command, self.path, headers)
                store.requests.append(request)
                if response := store.intercept(request):
                    self.respond(*response)
                    return
                if wrong := signature_error(self.command, self.path, headers, body):
                    store.refused.append(f"{self.command} {self.path}: {wrong}")
                    self.respond(
                        HTTPStatus.FORBIDDEN, {}, f"<Error><Message>{wrong}</Message></Error>".encode()
                    )
                    return
                bucket, is_virtual, _ = headers["host"].partition(".localhost")
                target = f"/{bucket}{self.path}" if is_virtual else self.path
                status, fields, text = store.send(self.command, target, body, headers | {"host": "127.0.0.1"})
                if (
                    store.loses_responses
                    and status == HTTPStatus.OK
                    and {"if-match", "if-none-match"} & headers.keys()
                ):
                    status = HTTPStatus.GATEWAY_TIMEOUT
                self.respond(status, fields, text)

            def respond(self, status: int, headers: dict[str, str], body: bytes) -> None:
                self.send_response(status)
                for name, value in headers.items():
                    if name.lower() in ("etag", "last-modified", "x-amz-bucket-region"):
                        self.send_header(name, value)
                self.send_header(
                    "Content-Length",
                    headers.get("content-length", "0") if self.command == "HEAD" else str(len(body)),
                )
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(body)

            do_GET = do_PUT = do_POST = do_DELETE = do_HEAD = handle_request

        self.proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
        threading.Thread(target=self.proxy.serve_forever, args=(0.02,), daemon=True).start()
        self.send("PUT", "/runs", b"", {})

    def send(
        self, method: str, target: str, body: bytes, headers: dict[str, str]
    ) -> tuple[int, dict[str, str], bytes]:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        got = response.status, {name.lower(): value for name, value in response.getheaders()}, response.read()
        connection.close()
        return got

    def objects(self) -> list[str]:
        text = self.send("GET", "/runs?list-type=2", b"", {})[2].decode()
        return [part.split("</Key>")[0] for part in text.split("<Key>")[1:]]

    def variables(self) -> dict[str, str]:
        return {
            "AWS_ACCESS_KEY_ID": KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET,
            "AWS_REGION": REGION,
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.proxy.server_address[1]}",
        }

    def close(self) -> None:
        self.proxy.shutdown()
        self.moto.stop()
