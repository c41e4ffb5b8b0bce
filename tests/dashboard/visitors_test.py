"""The dashboard in Chromium behind a proxy with a path prefix, as users with different roles see it."""

import contextlib
import http.client
import http.server
import json
import os
import threading
import unittest

from support.browser import start_chromium
from support.cluster import ClusterCase
from support.waiting import wait_until

from browser_case import BrowserActions
from monitoring_case import WITH_GPUS

PREFIX = "/lab/troupe"
BUTTONS = """return [...document.querySelectorAll("main button")].filter((button) => button.offsetParent).map((button) => button.ariaLabel)"""
CHART_POINTS = """return [...document.querySelectorAll("canvas")].map((canvas) => Chart.getChart(canvas).data.datasets.flatMap(({data}) => data).length)"""
TRIAL = 'echo "<b>trial</b> $TROUPE_TRIAL"; echo loss=2; echo loss=0.$TROUPE_TRIAL'
SWEEP = {
    "method": "grid",
    "metric": {"name": "loss"},
    "command": ["sh", "-c", TRIAL],
    "parameters": {"rate": {"values": [0.25, 0.5]}},
}


class PrefixProxy(http.server.BaseHTTPRequestHandler):
    """Strips the prefix, and records every request that lacks it."""

    def log_message(self, *_):
        pass

    def relay(self):
        if not self.path.startswith(PREFIX + "/"):
            self.server.strays.append(self.path)
            return self.send_error(404)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with (
            contextlib.closing(http.client.HTTPConnection(self.server.dashboard)) as upstream,
            contextlib.suppress(OSError, http.client.HTTPException),
        ):
            upstream.request(self.command, self.path.removeprefix(PREFIX), body, dict(self.headers))
            response = upstream.getresponse()
            self.send_response(response.status)
            for name, value in response.getheaders():
                if name.lower() not in ("transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.end_headers()
            while data := response.read1():
                self.wfile.write(data)

    do_GET = do_POST = relay


class Visitors(ClusterCase, BrowserActions):
    def setUp(self):
        super().setUp()
        self.directory.chmod(0o755)
        self.start_head()
        self.start_node(
            "--name", "a", "--cpus", "4", "--gpus", "2", "--users-dir", self.directory / "users", **WITH_GPUS
        )
        self.proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), PrefixProxy)
        self.proxy.dashboard, self.proxy.strays = self.call("troupe", "dashboard").split("/")[2], []
        threading.Thread(target=self.proxy.serve_forever, daemon=True).start()
        self.addCleanup(self.proxy.server_close)
        self.addCleanup(self.proxy.shutdown)
        self.browser = start_chromium()
        self.addCleanup(self.browser.quit)
        self.tokens = {"admin": (self.directory / "home/token").read_text()}
        for name, role, account in (
            ("alice", "user", 61401),
            ("bob", "user", 61402),
            ("eve", "viewer", 61403),
        ):
            self.tokens[name] = self.call(
                "troupe", "user", "add", name, "--role", role, "--account", account
            ).splitlines()[0]

    def log_in(self, name, role):
        url = f"http://127.0.0.1:{self.proxy.server_port}{PREFIX}/"
        self.browser.get(
            self.call("troupe", "dashboard", "--url", url, TROUPE_TOKEN=self.tokens[name]).strip()
        )
        self.shows(f"Logged in as {name} ({role})")
        self.assertEqual(self.browser.current_url, url)

    def submit(self, user, *arguments):
        return json.loads(
            self.call(
                "troupe", "job", "submit", "--json", *arguments, TROUPE_TOKEN=self.tokens[user]
            ).splitlines()[-1]
        )["job"]

    def buttons(self, view, text):
        self.go(view)
        self.shows(text)
        return sorted(self.browser.execute_script(BUTTONS))

    def each_visitor_has_only_permitted_buttons(self):
        jobs = {
            name: self.submit(name, "--hold", "--name", f"of-{name}", "--", "true")
            for name in ("alice", "bob")
        }
        for name, role, owners in (
            ("eve", "viewer", []),
            ("admin", "administrator", ["alice", "bob"]),
            ("alice", "user", ["alice"]),
        ):
            self.log_in(name, role)
            self.assertEqual(self.buttons("jobs", "of-bob"), [f"Stop {jobs[owner]}" for owner in owners])
            self.assertEqual(
                bool(self.buttons(f"job?id={jobs['bob']}", f"Job {jobs['bob']}: of-bob")), "bob" in owners
            )
            for view, text in (("nodes", "Uptime\tAddress\tDetails\t\na\t"), ("node?name=a", "Node a")):
                self.assertEqual(
                    self.buttons(view, text), ["Drain a", "Kill node:a"] if role == "administrator" else []
                )
        self.go("jobs")
        self.click('td a[href="#jobs?user=alice"]')
        self.shows("1 result\n")
        self.confirm(f"Stop {jobs['alice']}")
        self.go("audit")
        self.view("audit", f"alice\tstop\tdone\tjob {jobs['alice']}")
        self.assertNotIn("bob", self.text())
        self.go("users")
        self.view("users", "eve\tviewer")

    def a_job_shows_its_use_over_time(self):
        script = (
            "import time\nheld = []\nwhile True:\n  held = held[-50:] + [b'x' * (1 << 20)]\n  time.sleep(0.1)"
        )
        number = self.submit("admin", "--gpus", "2", "--name", "training", "--", "python3", "-c", script)
        self.go(f"job?id={number}")
        wait_until(
            lambda: len(points := self.browser.execute_script(CHART_POINTS)) == 3 and min(points) >= 2,
            self.text,
        )
        self.view("job-use", "% busy, peak memory 2.0 GiB")
        self.go("node?name=a")
        self.view("node-use", " MiB\t43 %")
        self.assertRegex(self.text(), r"Free disk space\s+[\d.]+ GiB of ")
        wait_until(lambda: len(self.browser.execute_script(CHART_POINTS)) == 2, self.text)
        self.go("queues")
        self.shows(": cpu 1, gpu 2")
        self.go("usage?days=7")
        self.view("usage", "1 result\n")

    def a_trial_has_a_page(self):
        (self.work / "sweep.yaml").write_text(json.dumps(SWEEP))
        self.call("troupe", "sweep", "run", "sweep.yaml", "--out", "sweep", "--concurrency", "1")
        self.go("sweeps")
        self.click('td a[href^="#trials?"]')
        self.click('td a[href$="&trial=2"]')
        self.shows("Trial 2 of ")
        self.view("trial", "<b>trial</b> 2\nloss=2")
        self.assertRegex(self.text(), r"rate\t0\.\d+")
        self.assertEqual(len(self.browser.execute_script(CHART_POINTS)), 1)
        self.log_in("bob", "user")
        query = f"api/trial_log?directory={self.work}/sweep&trial=2"
        self.assertEqual(
            list(
                self.browser.execute_script(
                    "return fetch(arguments[0]).then((answer) => answer.json())", query
                )
            ),
            ["error"],
        )
        if os.geteuid() == 0:
            os.chown(self.work / "sweep/trials/0002/log", 61402, -1)
            self.assertEqual(
                list(
                    self.browser.execute_script(
                        "return fetch(arguments[0]).then((answer) => answer.json())", query
                    )
                ),
                ["log"],
            )

    def test_a_shared_cluster_behind_a_prefix(self):
        self.each_visitor_has_only_permitted_buttons()
        self.log_in("admin", "administrator")
        self.a_job_shows_its_use_over_time()
        self.a_trial_has_a_page()
        self.assertEqual(set(self.proxy.strays) - {"/favicon.ico"}, set())
        self.assertEqual([cookie["path"] for cookie in self.browser.get_cookies()], [PREFIX])


if __name__ == "__main__":
    unittest.main()
