"""A gateway with HTTPS: certificates, request IDs and the access log."""

import os
import shutil
import socket
import ssl
import subprocess
import unittest
import urllib.request
from pathlib import Path

from support import serving
from support.processes import troupe
from support.waiting import wait_until


def certify(directory: Path, serial: int) -> None:
    """Writes a new certificate for this machine, and its key."""
    arguments = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost -set_serial {serial}"
    files = [
        "-addext",
        "subjectAltName=IP:127.0.0.1",
        "-keyout",
        directory / "new.key",
        "-out",
        directory / "new.pem",
    ]
    subprocess.run(["openssl", *arguments.split(), *files], check=True, capture_output=True)
    for ending in ("key", "pem"):
        # File times may have a resolution of one second, so each certificate gets a distinct time.
        os.utime(directory / f"new.{ending}", (serial, serial))
        shutil.move(directory / f"new.{ending}", directory / f"own.{ending}")


class Https(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = serving.temporary_directory()
        certify(cls.directory, 1)
        serving.push("echo", {"model.py": "def predict(model, inputs): return inputs"})
        options = ("--certificate", "own.pem", "--certificate-key", "own.key", "--access-log", "access.log")
        os.chdir(cls.directory)
        cls.address = serving.deploy(serving.python_config("echo"), "--port", "0", *options)

    def serial(self) -> int:
        """Returns the serial number of the server's certificate."""
        endpoint = self.address.split("/")[2].split(":")
        trusted = ssl.create_default_context(cafile=self.directory / "own.pem")
        with (
            socket.create_connection((endpoint[0], int(endpoint[1]))) as plain,
            trusted.wrap_socket(plain, server_hostname=endpoint[0]) as link,
        ):
            return int(link.getpeercert()["serialNumber"], 16)

    def test_clients_that_trust_the_certificate_are_served(self) -> None:
        trusted = ssl.create_default_context(cafile=self.directory / "own.pem")
        one = (
            b'{"inputs":[{"name":"x","datatype":"FP32","shape":[100000],"data":['
            + b"1.5," * 99999
            + b"1.5]}]}"
        )
        request = urllib.request.Request(self.address + "/infer", one)
        with urllib.request.urlopen(request, timeout=60, context=trusted) as response:
            self.assertEqual(response.read().count(b"1.5"), 100000)
        with self.assertRaisesRegex(OSError, "certificate"):
            urllib.request.urlopen(self.address, timeout=60)

    def test_a_plain_http_request_gets_an_explanation(self) -> None:
        status, text = serving.fetch(self.address.replace("https", "http"))
        self.assertEqual(status, 400)
        self.assertIn("https://", text)

    def test_a_renewed_certificate_is_presented(self) -> None:
        certify(self.directory, 7)
        wait_until(lambda: self.serial() == 7)

    def test_requests_have_ids_and_are_logged(self) -> None:
        trusted = ssl.create_default_context(cafile=self.directory / "own.pem")
        request = urllib.request.Request(
            self.address, headers={"X-Request-Id": "mine-1", "User-Agent": 'a "b"\\'}
        )
        with urllib.request.urlopen(request, timeout=60, context=trusted) as response:
            self.assertEqual(response.headers["X-Request-Id"], "mine-1")
        log = self.directory / "access.log"
        wait_until(lambda: "mine-1" in log.read_text())
        line = next(line for line in log.read_text().splitlines() if "mine-1" in line)
        wanted = r'^127\.0\.0\.1 - - \[.*\] "GET /v2/models/echo HTTP/1\.1" 200 \d+ "-" "a \\x22b\\x22\\x5C" 0\.\d+ mine-1$'
        self.assertRegex(line, wanted)

    def test_an_invalid_certificate_file_is_named(self) -> None:
        troupe("serve", "stop")
        port = self.address.split(":")[2].split("/")[0]
        (self.directory / "empty.pem").touch()
        options = ("--port", port, "--certificate", "empty.pem")
        failed = troupe("serve", "deploy", serving.python_config("echo"), *options, status=None)
        self.assertIn("empty.pem does not contain a certificate", failed.stderr)
        options = (
            "--port",
            port,
            "--certificate",
            "own.pem",
            "--certificate-key",
            "own.key",
            "--access-log",
            "access.log",
        )
        serving.deploy(serving.python_config("echo"), *options)


if __name__ == "__main__":
    unittest.main()
