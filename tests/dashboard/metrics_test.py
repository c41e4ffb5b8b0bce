"""A real Prometheus with the manual's configuration, and the manual's Grafana dashboard, on a cluster at work."""

import json
import os
import re
import subprocess
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

from support import TOP, serving
from support.ports import free_port
from support.processes import troupe
from support.waiting import wait_until

from monitoring_case import IMAGE, WITH_GPUS, MonitoringCase, metric, scrape

MANUAL = TOP / "docs" / "operations"


class Metrics(MonitoringCase):
    def start_prometheus(self) -> None:
        Path("token").write_text(os.environ["TROUPE_TOKEN"])
        settings = (
            (MANUAL / "prometheus.yml")
            .read_text()
            .replace("127.0.0.1:9300", troupe("dashboard").stdout.split("/")[2])
        )
        Path("prometheus.yml").write_text(
            settings.replace("15s", "1s").replace("/etc/prometheus/troupe.token", "token")
        )
        self.prometheus = f"127.0.0.1:{free_port()}"
        arguments = [
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            "--log.level=error",
            "--web.listen-address=" + self.prometheus,
        ]
        self.start("prometheus", *arguments)

    def query(self, text: str) -> list[Any]:
        status, response = serving.fetch(
            f"http://{self.prometheus}/api/v1/query?query={urllib.parse.quote(text)}"
        )
        self.assertNotEqual(status, 400, response)
        return json.loads(response)["data"]["result"] if status == 200 else []

    def test_prometheus_scrapes_every_metric_of_the_grafana_dashboard(self) -> None:
        self.start_prometheus()
        node = self.add_node(
            "own", "--cpus", "8", "--gpus", "2", "--price", "1", "--metrics-port", "0", **WITH_GPUS
        )
        for _ in range(2):
            subprocess.run(["snippet_metrics"], check=True)
        self.start_watched("refuse", "2000")
        wait_until(
            lambda: metric("batch_images_count") == 6 and metric('troupe_calls_total{class="Model"}') == 2001
        )
        self.assertEqual(
            [metric(one) for one in ('images_total{format="png"}', 'batch_images_bucket{le="10"}')], [84, 2]
        )
        self.assertEqual(metric('troupe_call_failures_total{class="Model"}'), 2000)

        serving.push_digits(5)
        address = serving.deploy("digits", "--port", "0")
        self.assertEqual(
            [serving.fetch(address + "/infer", one)[0] for one in (IMAGE, IMAGE, {})], [200, 200, 400]
        )
        gateway, agent = address.split("/v2")[0] + "/metrics", re.search("http.*", node.output())[0]
        self.assertEqual(metric('troupe_request_seconds_count{model="digits",version="1"}', gateway), 2)
        self.assertEqual(metric('troupe_requests_refused_total{model="digits",version="1"}', gateway), 1)
        wait_until(lambda: metric('troupe_node_memory_used_bytes{node="own"}', agent) > 0)
        self.assertEqual([serving.fetch(one)[0] for one in (gateway, agent)], [401, 401])

        self.start_watched("loop", "1")
        self.start_watched("gpu")
        self.start(
            "troupe",
            "sweep",
            "run",
            "sh",
            "x=1",
            "--set",
            "command=[sh, -c, 'echo loss=1; sleep 1000']",
            "--metric",
            "loss",
        )
        for panel in json.loads((MANUAL / "grafana.json").read_text())["panels"]:
            for target in panel["targets"]:
                text = target["expr"].replace("$__rate_interval", "1m")
                wait_until(lambda text=text: self.query(text) or "epochs" in text, text)
        self.assertEqual(self.query("images_total")[0]["value"][1], "84")
        self.assertTrue(self.query("troupe_train_epochs_total > 0"))
        for one in ("", gateway, agent):
            checked = subprocess.run(
                ["promtool", "check", "metrics"],
                input=scrape(one),
                capture_output=True,
                text=True,
                check=False,
            )
            self.assertEqual((checked.returncode, checked.stdout + checked.stderr), (0, ""))


if __name__ == "__main__":
    unittest.main()
