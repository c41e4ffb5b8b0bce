"""Autoscaling with pods on a real API server, with the permissions of tools/kubernetes: `tools/test --kubernetes`."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from support import TOP
from support.namespaces import can_create_namespace, in_namespace
from support.ports import free_port
from support.waiting import wait_until

from api_server import ApiServer
from autoscaling_cluster import AutoscalingCluster
from kubelet import Kubelet

POD = (
    'provider: kubernetes, cpus: 2, memory: 1GB, max: 3, image: "troupe:1", options: [--object-memory, 64MiB]'
)
WAIT = ("sh", "-c", "until [ -e go ]; do sleep 0.1; done")


class Kubernetes(unittest.TestCase):
    api: ApiServer
    kubelet: Kubelet
    account: Path  # The service account's files, as they are mounted in a pod.

    @classmethod
    def setUpClass(cls) -> None:
        cls.api = ApiServer(Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        cls.addClassCleanup(cls.api.stop)
        cls.api.start()
        subprocess.run(["kubectl", "apply", "-f", TOP / "tools/kubernetes"], check=True)
        subprocess.run(
            ["kubectl", "label", "namespace", "troupe", "pod-security.kubernetes.io/enforce=restricted"],
            check=True,
        )
        cls.account = cls.api.directory / "account"
        cls.account.mkdir()
        (cls.account / "token").write_text(
            cls.api.call("POST", "serviceaccounts/troupe-head/token", {"spec": {}})["status"]["token"]
        )
        (cls.account / "namespace").write_text("troupe")
        shutil.copy(cls.api.ca, cls.account / "ca.crt")
        cls.kubelet = Kubelet(cls.api)
        cls.kubelet.start()
        cls.addClassCleanup(cls.kubelet.stop)

    def tearDown(self) -> None:
        wait_until(
            lambda: (
                not self.api.pods() and all(one.poll() is not None for one in self.kubelet.processes.values())
            )
        )

    def cluster(self, types: str = "", **other: str) -> AutoscalingCluster:
        access = {
            "server": self.api.url,
            "token_file": f"{self.account}/token",
            "ca_file": str(self.api.ca),
            "namespace": "troupe",
        } | other
        fleet = f"idle_timeout: 2s\nkubernetes: {json.dumps(access)}\ntypes:\n{types}  pod: {{{POD}}}\n"
        return AutoscalingCluster(fleet, "--port", free_port())

    def test_scales_up_and_down_to_zero_also_with_a_killed_head(self) -> None:
        for kills in (False, True):
            with self.subTest(kills=kills), self.cluster() as cluster:
                self.assertFalse(self.api.pods())
                job = cluster.submit(
                    "--workdir", str(cluster.directory), "--nodes", "3", "--cpus", "2", "--", *WAIT
                )
                wait_until(lambda: len(cluster.instances()) == 3, cluster.head_log)
                if kills:
                    cluster.kill_head()
                    cluster.start_head()
                wait_until(lambda: cluster.nodes() == 3, cluster.head_log)
                self.assertEqual(
                    [one["metadata"]["name"][-5:] for one in self.api.pods()], ["pod-1", "pod-2", "pod-3"]
                )
                self.assertIn(
                    {"name": "troupe-shm", "emptyDir": {"medium": "Memory"}},
                    self.api.pods()[0]["spec"]["volumes"],
                )
                self.assertNotIn(
                    (cluster.directory / "home/token").read_text().strip(), json.dumps(self.api.pods())
                )
                (cluster.directory / "go").touch()
                cluster.troupe("job", "wait", job)
                wait_until(lambda: not cluster.instances() and not self.api.pods(), cluster.head_log)

    def test_another_type_is_used_when_pods_are_refused_or_do_not_start(self) -> None:
        bad = {
            "refused": POD + ", pod: {dnsPolicy: odd}",
            "late": POD.replace("troupe:1", "odd") + ", startup_timeout: 3s",
            "ends": POD.replace("64MiB", "odd"),
        }
        for (name, text), expected in zip(
            bad.items(), ("HTTP status 422", "ErrImagePull", "--object-memory"), strict=True
        ):
            with self.subTest(name), self.cluster(f"  {name}: {{{text}, cost: 1, min: 1}}\n") as cluster:
                wait_until(lambda expected=expected: expected in cluster.notes(), cluster.head_log)
                cluster.troupe("job", "submit", "--wait", "--", "true")

    def test_the_restricted_level_admits_the_head_and_refuses_a_type_that_may_run_as_root(self) -> None:
        if int(json.loads(self.api.request("GET", "/version"))["minor"].rstrip("+")) < 23:
            self.skipTest("Pod Security admission needs Kubernetes 1.23")
        head = json.loads(
            self.api.request("GET", "/apis/apps/v1/namespaces/troupe/statefulsets/troupe-head")
        )["spec"]["template"]["spec"]
        head["volumes"].append(
            {"name": "state", "persistentVolumeClaim": {"claimName": "state"}}
        )  # The controller adds it.
        self.api.call("POST", "pods?dryRun=All", {"metadata": {"name": "head"}, "spec": head})
        as_root = "container: {securityContext: {runAsNonRoot: false}}"
        with self.cluster(f"  root: {{{POD}, {as_root}, cost: 1, min: 1}}\n") as cluster:
            wait_until(lambda: "violates PodSecurity" in cluster.notes(), cluster.head_log)
            cluster.troupe("job", "submit", "--wait", "--", "true")

    def test_the_job_of_a_deleted_pod_saves_and_resumes(self) -> None:
        with self.cluster() as cluster:
            script = "trap 'echo saved | tee state; exit 1' TERM; if [ -e state ]; then echo goes on; else touch runs; sleep 1000 & wait; fi"
            job = cluster.submit("--workdir", str(cluster.directory), "--", "sh", "-c", script)
            wait_until((cluster.directory / "runs").exists, cluster.head_log)
            self.api.call("DELETE", "pods")
            cluster.troupe("job", "wait", job)
            self.assertEqual(cluster.log(job), "saved\ngoes on\n")

    def test_a_watch_that_has_expired_is_followed_by_a_list_in_pages(self) -> None:
        many = POD.replace("max: 3", "max: 110, min: 110, pod: {nodeSelector: {a: b}}")
        with self.cluster(f"  many: {{{many}}}\n") as cluster:
            wait_until(lambda: len(self.api.pods()) == 110, cluster.head_log)
            before, names = len(self.api.lists()), {one["name"] for one in cluster.instances()}
            self.api.forget_versions()
            wait_until(
                lambda: any(not one.endswith("continue=") for one in self.api.lists()[before:]), cluster.notes
            )
            self.api.call("DELETE", "pods/" + self.api.pods()[0]["metadata"]["name"])
            wait_until(lambda: "many-111" in cluster.troupe("status"), cluster.head_log)
            self.assertEqual({one["name"] for one in cluster.instances()} ^ names, {"many-1", "many-111"})

    def test_access_errors_are_reported_and_a_new_token_is_read(self) -> None:
        token, ca = self.api.directory / "renewed", self.api.directory / "other.crt"
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-key",
                self.api.directory / "accounts.key",
                "-subj",
                "/CN=other",
                "-out",
                ca,
            ],
            check=True,
        )
        token.write_text("old")
        with self.cluster(token_file=str(token), ca_file=str(ca), namespace="default") as cluster:
            wait_until(lambda: "certificate" in cluster.notes(), cluster.head_log)
            shutil.copy(self.api.ca, ca)
            wait_until(lambda: "HTTP status 401" in cluster.notes(), cluster.head_log)
            shutil.copy(self.account / "token", token)
            wait_until(lambda: "pods is forbidden" in cluster.notes(), cluster.head_log)

    def test_a_head_in_a_pod_needs_only_the_manifest(self) -> None:
        if not can_create_namespace("mount"):
            self.skipTest("the files of a pod need a mount namespace")
        port = str(free_port())
        fleet = self.api.call("GET", "configmaps/troupe-fleet")["data"]["fleet.yaml"].replace(
            "troupe-head:7000", f"localhost:{port}"
        )
        secrets = "/var/run/secrets/kubernetes.io"
        in_pod = f"mount -n -t tmpfs none /var/run && mkdir -p {secrets} && cp -r {self.account} {secrets}/serviceaccount"
        with AutoscalingCluster(fleet, "--port", port, prefix=in_namespace("mount", in_pod)) as cluster:
            cluster.troupe("job", "submit", "--wait", "--", "true")
            self.assertEqual(self.api.pods()[0]["spec"]["containers"][0]["resources"]["requests"]["cpu"], "2")

    def test_the_guide(self) -> None:
        programs = Path(str(shutil.which("troupe"))).parent
        given = {"ACCOUNT": str(self.account), "SERVER": self.api.url, "PORT": str(free_port())}
        done = subprocess.run(
            [TOP / "docs/guides/run", TOP / "docs/guides/kubernetes.md", programs],
            env=os.environ | given,
            check=False,
            timeout=300,
        )
        self.assertEqual(done.returncode, 0)


if __name__ == "__main__":
    unittest.main()
