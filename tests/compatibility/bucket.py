"""A read-only S3 bucket with one object whose modification time is fixed.

The cache key of a local file covers its inode change time, which a sample cannot preserve. That of an object does not."""

import http.server
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

URL = "s3://sample/jugs.txt"
CONTENT = b"Pack my box with five dozen liquor jugs, and then pack the next box with five dozen more.\n"
LISTING = f"""<ListBucketResult><IsTruncated>false</IsTruncated><Contents>
<Key>jugs.txt</Key><Size>{len(CONTENT)}</Size><LastModified>2026-01-01T00:00:00.000Z</LastModified>
</Contents></ListBucketResult>""".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        """The object is so small that each requested range covers all of it."""
        is_listing = "list-type" in self.path
        body = LISTING if is_listing else CONTENT
        self.send_response(HTTPStatus.OK if is_listing else HTTPStatus.PARTIAL_CONTENT)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def serving() -> Iterator[dict[str, str]]:
    """Yields the environment variables with which a program finds the bucket."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield {
                "AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}",
                "AWS_ACCESS_KEY_ID": "key",
                "AWS_SECRET_ACCESS_KEY": "secret",
            }
        finally:
            server.shutdown()
