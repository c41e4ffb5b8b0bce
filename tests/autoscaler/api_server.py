"""A real kube-apiserver with its etcd, on loopback and in a directory of its own."""

import json
import os
import secrets
import ssl
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

from support.ports import free_ports
from support.waiting import wait_until


class ApiServer:
    def __init__(self, directory: Path) -> None:
        self.directory, self.admin = directory, secrets.token_hex()
        self.port, etcd, peers = free_ports(3)
        self.url, self.etcd, self.peers = (
            f"https://127.0.0.1:{self.port}",
            f"http://127.0.0.1:{etcd}",
            f"http://127.0.0.1:{peers}",
        )
        self.ca = directory / "apiserver.crt"
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self) -> None:
        """Starts the servers. Afterward, kubectl and the heads of this process use only this API server."""
        os.environ.update(
            KUBECONFIG=str(self.directory / "config"),
            KUBECACHEDIR=str(self.directory / "cache"),
            no_proxy="127.0.0.1",
        )
        os.environ.update(KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(self.port))
        config = {
            "clusters": [
                {"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.ca)}}
            ],
            "users": [{"name": "test", "user": {"token": self.admin}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        audit = {
            "apiVersion": "audit.k8s.io/v1",
            "kind": "Policy",
            "rules": [{"level": "Metadata", "userGroups": ["system:serviceaccounts"]}],
        }
        (self.directory / "config").write_text(json.dumps(config))
        (self.directory / "audit.json").write_text(json.dumps(audit))
        (self.directory / "tokens.csv").write_text(f"{self.admin},admin,1,system:masters\n")
        subprocess.run(
            ["openssl", "genrsa", "-out", self.directory / "accounts.key", "2048"],
            check=True,
            capture_output=True,
        )
        self.run(f"""etcd --unsafe-no-fsync --listen-client-urls={self.etcd} --advertise-client-urls={self.etcd}
            --listen-peer-urls={self.peers} --initial-advertise-peer-urls={self.peers} --initial-cluster=default={self.peers}""")
        # Without the watch cache, old versions expire when etcd compacts them. No controller creates default service accounts.
        self.run(f"""kube-apiserver --etcd-servers={self.etcd} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={self.port}
            --cert-dir=. --service-account-issuer={self.url} --service-account-signing-key-file=accounts.key --service-account-key-file=accounts.key
            --service-cluster-ip-range=10.0.0.0/24 --endpoint-reconciler-type=none --token-auth-file=tokens.csv --authorization-mode=RBAC
            --audit-policy-file=audit.json --audit-log-path=audit.log --watch-cache=false --disable-admission-plugins=ServiceAccount""")
        wait_until(lambda: self.is_ready() or any(one.poll() is not None for one in self.processes))
        assert self.is_ready(), (self.directory / "log").read_text()[-3000:]

    def run(self, command: str) -> None:
        with (self.directory / "log").open("a") as log:
            self.processes.append(
                subprocess.Popen(command.split(), cwd=self.directory, stdout=log, stderr=log)
            )

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    def is_ready(self) -> bool:
        try:
            return self.request("GET", "/readyz") == b"ok"
        except OSError:
            return False

    def request(self, method: str, path: str, body: object = None) -> bytes:
        headers = {
            "Authorization": f"Bearer {self.admin}",
            "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
        }
        request = urllib.request.Request(
            self.url + path, json.dumps(body).encode() if body else None, headers, method=method
        )
        trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trust.load_verify_locations(self.ca)
        with urllib.request.urlopen(request, timeout=60, context=trust) as response:
            return bytes(response.read())

    def call(self, method: str, path: str, body: object = None) -> dict[str, Any]:
        """Sends a request in the namespace troupe, and returns the parsed response."""
        return dict(json.loads(self.request(method, "/api/v1/namespaces/troupe/" + path, body)))

    def pods(self) -> list[dict[str, Any]]:
        return list(self.call("GET", "pods")["items"])

    def lists(self) -> list[str]:
        """Returns the URIs of the list requests that heads have sent."""
        events = map(json.loads, (self.directory / "audit.log").read_text().split("\n")[:-1])
        return [
            one["requestURI"]
            for one in events
            if one["verb"] == "list" and one["stage"] == "ResponseComplete"
        ]

    def forget_versions(self) -> None:
        created = [
            self.call("POST", "configmaps", {"metadata": {"generateName": "later-"}}) for _ in range(3)
        ]
        body = json.dumps({"revision": created[-1]["metadata"]["resourceVersion"]}).encode()
        urllib.request.urlopen(self.etcd + "/v3/kv/compaction", body, timeout=60).close()
