"""Mocks STS, a container credentials endpoint and the instance metadata service (IMDSv2) on one loopback port."""

import http.server
import json
import threading
import urllib.parse

from support.s3_server import SECRET, Response, error

ROLES = "/latest/meta-data/iam/security-credentials/"
METADATA_TOKEN = "metadata-session"


class CredentialServer:
    """Issues keys that are named after their source and numbered: sts1, sts2, container3."""

    def __init__(self) -> None:
        self.paths: list[str] = []
        self.proofs: list[str] = []  # The token that the client presented for each key.
        self.failures: list[Response] = []  # These are sent before any other response.
        mock = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, format: str, *args: object) -> None:  # noqa: A002
                pass

            def handle_request(self) -> None:
                body = self.rfile.read(int(self.headers.get("content-length") or 0)).decode()
                headers = {name.lower(): value for name, value in self.headers.items()}
                status, _, text = mock.respond(self.command, self.path, headers, body)
                self.send_response(status)
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            do_GET = do_PUT = do_POST = handle_request

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def respond(self, method: str, path: str, headers: dict[str, str], body: str) -> Response:
        self.paths.append(path)
        if self.failures:
            return self.failures.pop(0)
        if (method, path) == ("POST", "/"):
            return self.assume_role(dict(urllib.parse.parse_qsl(body)))
        if (method, path) == ("GET", "/container"):
            return (
                200,
                {},
                json.dumps(self.issue("container", headers.get("authorization", ""), "Token")).encode(),
            )
        return self.metadata(method, path, headers)

    def assume_role(self, form: dict[str, str]) -> Response:
        if (
            form.get("Action") != "AssumeRoleWithWebIdentity"
            or not {"Version", "RoleArn", "RoleSessionName"} <= form.keys()
        ):
            return error(400, "ValidationError")
        fields = self.issue("sts", form["WebIdentityToken"], "SessionToken")
        text = "".join(f"<{name}>{value}</{name}>" for name, value in fields.items())
        for element in (
            "Credentials",
            "AssumeRoleWithWebIdentityResult",
            "AssumeRoleWithWebIdentityResponse",
        ):
            text = f"<{element}>{text}</{element}>"
        return 200, {}, text.encode()

    def metadata(self, method: str, path: str, headers: dict[str, str]) -> Response:
        if (method, path) == (
            "PUT",
            "/latest/api/token",
        ) and "x-aws-ec2-metadata-token-ttl-seconds" in headers:
            return 200, {}, METADATA_TOKEN.encode()
        if headers.get("x-aws-ec2-metadata-token") != METADATA_TOKEN:
            return 401, {}, b""
        if path == ROLES:
            return 200, {}, b"train+er"
        if path == ROLES + "train+er":
            return 200, {}, json.dumps(self.issue("instance", METADATA_TOKEN, "Token")).encode()
        return 404, {}, b""

    def issue(self, source: str, proof: str, token_field: str) -> dict[str, str]:
        self.proofs.append(proof)
        key = f"{source}{len(self.proofs)}"
        return {
            "AccessKeyId": key,
            "SecretAccessKey": SECRET,
            token_field: f"token-of-{key}",
            "Expiration": "2100-01-01T00:00:00Z",
        }

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()
