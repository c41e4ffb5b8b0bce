"""TLS between hosts, certificates of the operator, and Redis over TLS."""

import contextlib
import re
import socket
import ssl
import subprocess
import unittest
import urllib.request

from support.namespaces import enter_namespace, in_namespace, is_in_namespace
from support.ports import free_port
from support.processes import wait_for_output
from support.waiting import TIMEOUT_SECONDS, wait_until

from multi_user_case import SECRET, MultiUserCase

NEAR, FAR = "10.91.8.1", "10.91.8.2"
ALL_PROTOCOLS = 3
SO_RCVBUFFORCE = 33


@unittest.skipUnless(is_in_namespace("net"), "requires root and a network namespace")
class TwoHosts(MultiUserCase):
    def setUp(self):
        super().setUp()
        far = self.start(*in_namespace("net"), "sh", "-c", "echo ready; cat")
        wait_for_output(far, "ready")
        self.far = ("nsenter", f"--net=/proc/{far.pid}/ns/net")
        self.call("ip", "link", "add", "wire", "type", "veth", "peer", "name", "wire", "netns", str(far.pid))
        self.addCleanup(subprocess.run, ["ip", "link", "delete", "wire"], check=True)
        for prefix, address in (((), NEAR), (self.far, FAR)):
            self.call(
                *prefix,
                "sh",
                "-ec",
                f"ip link set lo up; ip address add {address}/24 dev wire; ip link set wire up",
            )

    def traffic(self, user, *head_options):
        """Runs work on both hosts, and returns for each of its private words whether the link has shown it."""
        capture = self.enterContext(
            socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
        )
        capture.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 512 << 20)
        capture.bind(("wire", 0))
        self.start_cluster("--host", NEAR, *head_options, nodes=())
        for prefix, name, address in (((), "near", NEAR), (self.far, "far", FAR)):
            self.add_node(
                name, "--host", address, prefix=prefix, TROUPE_HOME=str(self.directory / f"home-{name}")
            )
        if user != "cluster":
            self.add_user(user)
        output = self.run_as(user, self.public_program("security_probe"), "exchange", SECRET, "near", "far")
        self.assertIn(f"collective: {SECRET}", output)
        self.assertEqual(output.count("object: 500000 500000"), 2)
        project = self.directory / "project"
        project.mkdir()
        (project / "file").write_text("uploaded-text")
        submit = (
            "troupe",
            "job",
            "submit",
            "--wait",
            "--node",
            "far",
            "--upload-workdir",
            "--workdir",
            project,
            "--env",
            "KEY=variable-text",
        )
        output = self.run_as(
            user, *submit, "--", "sh", "-c", "cat file; echo $KEY | tr a-z A-Z # argument-text"
        )
        self.assertIn("uploaded-textVARIABLE-TEXT", output)
        self.assertIn(
            "VARIABLE-TEXT",
            self.run_as(user, *self.far, "troupe", "job", "logs", re.search(r"job (\d+)", output)[1]),
        )
        packets = bytearray()
        with contextlib.suppress(BlockingIOError):
            while True:
                packets += capture.recv(1 << 17, socket.MSG_DONTWAIT)
        self.assertGreater(len(packets), 2 * 500_000 * len(SECRET))
        arguments = (
            f"{SECRET}+{SECRET}",
            SECRET * 3,
            f"vault holds {SECRET}",
            "uploaded-text",
            "variable-text",
            "VARIABLE-TEXT",
            "argument-text",
        )
        return {word: word.encode() in packets for word in (SECRET, *arguments)}

    def test_the_capture_shows_everything_without_tls(self):
        found = self.traffic("cluster")
        self.assertTrue(all(found.values()), found)

    def test_tls_hides_the_work_of_the_cluster_token(self):
        found = self.traffic("cluster", "--tls")
        self.assertFalse(any(found.values()), found)

    def test_tls_hides_the_work_of_a_user(self):
        found = self.traffic("alice", "--tls")
        self.assertFalse(any(found.values()), found)


class Certificates(MultiUserCase):
    def certificate(self, name, authority=None):
        """Creates NAME.pem and NAME.key. Without `authority`, they are those of an authority."""
        arguments = ["-keyout", f"{name}.key", "-out", f"{name}.pem", "-subj", f"/CN={name}"]
        if authority:
            arguments += [
                "-CA",
                f"{authority}.pem",
                "-CAkey",
                f"{authority}.key",
                "-addext",
                "basicConstraints=CA:FALSE",
            ]
            arguments += ["-addext", "subjectAltName=IP:127.0.0.1"]
        self.call(
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "2",
            *arguments,
        )
        return (
            "--tls-cert",
            self.directory / f"{name}.pem",
            "--tls-key",
            self.directory / f"{name}.key",
            "--tls-ca",
            self.directory / "ours.pem",
        )

    def setUp(self):
        super().setUp()
        self.certificate("ours")
        self.certificate("theirs")

    def dashboard_certificate(self):
        port = int(re.search(r"https://[\d.]+:(\d+)", self.head.output())[1])
        return ssl.get_server_certificate(("127.0.0.1", port))

    def test_a_certificate_of_another_authority_is_refused(self):
        self.start_cluster(*self.certificate("head", "ours"), nodes=())
        stranger = self.certificate("stranger", "theirs")
        self.assertIn("--tls-cert must be", self.call("troupe", "node", *stranger, status=1))
        (self.directory / "both.pem").write_text(
            (self.directory / "ours.pem").read_text() + (self.directory / "theirs.pem").read_text()
        )
        self.assertIn("certificate", self.call("troupe", "node", *stranger[:-1], "both.pem", status=1))
        self.assertIn("certificate", self.call("troupe", "node", status=1))
        self.assertIn(
            "certificate",
            self.call("troupe", "status", status=1, TROUPE_TLS_CA=str(self.directory / "theirs.pem")),
        )
        self.start_node(*self.certificate("node", "ours"))
        self.env["TROUPE_TLS_CA"] = str(self.directory / "ours.pem")
        self.assertEqual(len(self.listed("nodes")), 1)
        self.assertIn("42", self.call("hello"))

    def test_the_clusters_own_authority_refuses_others(self):
        self.start_cluster("--tls")
        self.assertIn(
            "certificate", self.call("troupe", "node", *self.certificate("stranger", "ours"), status=1)
        )
        self.assertIn("TLS", self.call("troupe", "status"))

    def test_a_standby_head_keeps_the_authority_and_the_users(self):
        self.start_cluster("--tls")
        self.add_user("alice")
        standby = self.start(
            "troupe", "head", "--standby", "--tls", "--port", self.head.address.split(":")[1]
        )
        wait_for_output(standby, "standing by")
        self.head.kill()
        wait_for_output(standby, "head: listening")
        wait_until(lambda: any(node["alive"] for node in self.listed("nodes")))
        self.assertIn(
            SECRET,
            self.run_as("alice", "troupe", "job", "submit", "--wait", "--", "echo", SECRET, TROUPE_TLS="1"),
        )

    def test_renewal_needs_no_restart(self):
        self.start_cluster(*self.certificate("head", "ours"), nodes=())
        before = self.dashboard_certificate()
        self.certificate("head", "theirs")
        wait_until(lambda: self.dashboard_certificate() != before)
        wait_until(
            lambda: (
                self.start("troupe", "status", TROUPE_TLS_CA=str(self.directory / "theirs.pem")).wait(
                    TIMEOUT_SECONDS
                )
                == 0
            )
        )
        wait_for_output(self.head, "head.pem is not a current certificate of the authority in .*ours.pem")
        self.assertIn("may refuse the head's TLS certificate", self.call("troupe", "status"))

    def test_a_node_reports_why_it_refuses_a_head_that_has_dropped_tls(self):
        self.start_cluster("--tls", nodes=())
        self.assertNotIn("may refuse", self.call("troupe", "status"))
        node = self.add_node("a")
        self.stop_head(self.head)
        self.start_head("--port", self.head.address.split(":")[1])
        wait_for_output(node, "cannot reconnect: .*does not use TLS")

    def test_the_dashboard_uses_https(self):
        self.start_cluster(*self.certificate("head", "ours"), nodes=())
        context = ssl.create_default_context(cafile=self.directory / "ours.pem")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        with urllib.request.urlopen(self.call("troupe", "dashboard").strip(), context=context) as response:
            self.assertIn("Secure", response.getheader("Set-Cookie"))

    def test_a_client_can_insist_on_tls(self):
        self.start_cluster(nodes=())
        self.assertIn("TLS", self.call("troupe", "status", status=1, TROUPE_TLS="1"))

    def test_redis_over_tls(self):
        self.certificate("redis", "ours")
        port = free_port()
        files = (
            "--tls-cert-file",
            "redis.pem",
            "--tls-key-file",
            "redis.key",
            "--tls-ca-cert-file",
            "ours.pem",
        )
        server = self.start(
            "redis-server",
            "--bind",
            "127.0.0.1",
            "--port",
            "0",
            "--tls-port",
            str(port),
            "--save",
            "",
            *files,
            LC_ALL="C",
        )
        wait_for_output(server, "Ready to accept")
        url = f"rediss://127.0.0.1:{port}?ssl_certfile=redis.pem&ssl_keyfile=redis.key&ssl_ca_certs="
        self.assertIn("certificate", self.call("troupe", "head", "--redis", url + "theirs.pem", status=1))
        self.start_cluster("--redis", url + "ours.pem", nodes=())
        self.add_user("alice")
        self.stop_head(self.head)
        self.start_cluster("--redis", url + "ours.pem", nodes=())
        self.assertIn("alice", self.run_as("alice", "troupe", "user", "whoami"))


if __name__ == "__main__":
    enter_namespace("net", setup="ip link set lo up")
    unittest.main()
