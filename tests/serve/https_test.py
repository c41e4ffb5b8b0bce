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


def certify(folder: Path, serial: int) -> None:
    """Writes a new certificate for this machine, and its key."""
    words = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost -set_serial {serial}"
    files = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", folder / "new.key", "-out", folder / "new.pem"]
    subprocess.run(["openssl", *words.split(), *files], check=True, capture_output=True)
    for ending in ("key", "pem"):
        # File times may have a resolution of one second, so each certificate gets a distinct time.
        os.utime(folder / f"new.{ending}", (serial, serial))
        shutil.move(folder / f"new.{ending}", folder / f"own.{ending}")


class Doors(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = serving.temporary_directory()
        certify(cls.folder, 1)
        serving.push("echo", {"model.py": "def predict(model, inputs): return inputs"})
        doors = ("--certificate", "own.pem", "--certificate-key", "own.key", "--access-log", "access.log")
        os.chdir(cls.folder)
        cls.address = serving.deploy(serving.python_config("echo"), "--port", "0", *doors)

    def serial(self) -> int:
        """Returns the serial number of the server's certificate."""
        place = self.address.split("/")[2].split(":")
        trusted = ssl.create_default_context(cafile=self.folder / "own.pem")
        with socket.create_connection((place[0], int(place[1]))) as plain, trusted.wrap_socket(plain, server_hostname=place[0]) as link:
            return int(link.getpeercert()["serialNumber"], 16)

    def test_clients_that_trust_it_are_served(self) -> None:
        trusted = ssl.create_default_context(cafile=self.folder / "own.pem")
        one = b'{"inputs":[{"name":"x","datatype":"FP32","shape":[100000],"data":[' + b"1.5," * 99999 + b"1.5]}]}"
        request = urllib.request.Request(self.address + "/infer", one)
        with urllib.request.urlopen(request, timeout=60, context=trusted) as answer:
            self.assertEqual(answer.read().count(b"1.5"), 100000)
        with self.assertRaisesRegex(OSError, "certificate"):
            urllib.request.urlopen(self.address, timeout=60)

    def test_who_speaks_plain_http_is_told(self) -> None:
        status, text = serving.fetch(self.address.replace("https", "http"))
        self.assertEqual(status, 400)
        self.assertIn("https://", text)

    def test_a_renewed_certificate_is_shown(self) -> None:
        certify(self.folder, 7)
        wait_until(lambda: self.serial() == 7)

    def test_requests_have_names_and_are_written_down(self) -> None:
        trusted = ssl.create_default_context(cafile=self.folder / "own.pem")
        request = urllib.request.Request(self.address, headers={"X-Request-Id": "mine-1", "User-Agent": 'a "b"\\'})
        with urllib.request.urlopen(request, timeout=60, context=trusted) as answer:
            self.assertEqual(answer.headers["X-Request-Id"], "mine-1")
        log = self.folder / "access.log"
        wait_until(lambda: "mine-1" in log.read_text())
        line = next(line for line in log.read_text().splitlines() if "mine-1" in line)
        wanted = r'^127\.0\.0\.1 - - \[.*\] "GET /v2/models/echo HTTP/1\.1" 200 \d+ "-" "a \\x22b\\x22\\x5C" 0\.\d+ mine-1$'
        self.assertRegex(line, wanted)

    def test_a_wrong_file_is_named(self) -> None:
        troupe("serve", "stop")
        port = self.address.split(":")[2].split("/")[0]
        (self.folder / "empty.pem").touch()
        doors = ("--port", port, "--certificate", "empty.pem")
        failed = troupe("serve", "deploy", serving.python_config("echo"), *doors, status=None)
        self.assertIn("empty.pem does not contain a certificate", failed.stderr)
        doors = ("--port", port, "--certificate", "own.pem", "--certificate-key", "own.key", "--access-log", "access.log")
        serving.deploy(serving.python_config("echo"), *doors)


if __name__ == "__main__":
    unittest.main()
