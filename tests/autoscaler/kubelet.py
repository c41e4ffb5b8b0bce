"""Acts as the scheduler and the kubelet: binds pods, runs their commands on this machine, and reports their state."""

import base64
import contextlib
import os
import subprocess
import threading
import urllib.error
from typing import Any

from api_server import ApiServer


class Kubelet(threading.Thread):
    """It has only the images troupe:1 and troupe-gpu:1, and no machine for pods with a nodeSelector."""

    def __init__(self, api: ApiServer) -> None:
        super().__init__()
        self.api, self.stopping = api, threading.Event()
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.terminated: set[str] = set()

    def run(self) -> None:
        while not self.stopping.wait(0.3):
            for pod in self.api.pods():
                with contextlib.suppress(
                    urllib.error.HTTPError
                ):  # The pod may have been changed or deleted in the meantime.
                    self.reconcile(pod)

    def stop(self) -> None:
        self.stopping.set()
        self.join()
        for process in self.processes.values():
            process.kill()
            process.wait()

    def reconcile(self, pod: dict[str, Any]) -> None:
        name, container = pod["metadata"]["name"], pod["spec"]["containers"][0]
        process = self.processes.get(name)
        if "nodeSelector" in pod["spec"]:
            return
        if "deletionTimestamp" in pod["metadata"]:
            if process is None or process.poll() is not None:
                self.api.call("DELETE", f"pods/{name}?gracePeriodSeconds=0")
            elif name not in self.terminated:
                self.terminated.add(name)
                process.terminate()
        elif "nodeName" not in pod["spec"]:
            self.api.call(
                "POST", f"pods/{name}/binding", {"metadata": {"name": name}, "target": {"name": "here"}}
            )
        elif container["image"] not in ("troupe:1", "troupe-gpu:1"):
            self.report(
                name,
                "Pending",
                {"waiting": {"reason": "ErrImagePull", "message": f"no image {container['image']}"}},
            )
        elif process is None:
            self.start_container(name, container)
            self.report(name, "Running", {"running": {}})
        elif process.poll() is not None:
            end = {
                "exitCode": process.returncode,
                "reason": "Error",
                "message": (self.api.directory / name / "log").read_text()[-2048:],
            }
            self.report(name, "Failed" if process.returncode else "Succeeded", {"terminated": end})

    def start_container(self, name: str, container: dict[str, Any]) -> None:
        """Starts the container's command with only the environment that the pod specifies."""
        home = self.api.directory / name
        home.mkdir(exist_ok=True)
        environment = {"PATH": os.environ["PATH"], "HOME": str(home)}
        for one in container["env"]:
            if secret := one.get("valueFrom", {}).get("secretKeyRef"):
                one["value"] = base64.b64decode(
                    self.api.call("GET", f"secrets/{secret['name']}")["data"][secret["key"]]
                ).decode()
            environment[one["name"]] = one.get("value", "")  # The fields to which variables refer are empty.
        with (home / "log").open("w") as log:
            self.processes[name] = subprocess.Popen(
                container["command"] + container["args"], env=environment, cwd=home, stdout=log, stderr=log
            )

    def report(self, name: str, phase: str, state: dict[str, Any]) -> None:
        self.api.call(
            "PATCH",
            f"pods/{name}/status",
            {"status": {"phase": phase, "containerStatuses": [{"name": "node", "state": state}]}},
        )
