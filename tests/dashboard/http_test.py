"""The dashboard's HTTP API: logins, lists, actions, event streams and metrics."""

import http.client
import json
import os
import unittest
import urllib.error
import urllib.request

from support.jobs import job, submit
from support.processes import troupe
from support.waiting import wait_until


class Session:
    """A client that has logged in with a link from `troupe dashboard`."""

    def __init__(self) -> None:
        self.link = troupe("dashboard").output.strip()
        self.base_url, key = self.link.split("/open")
        response = urllib.request.urlopen(self.base_url + "/open" + key, timeout=30)
        self.cookie = response.headers["Set-Cookie"].split(";")[0]

    def fetch(self, path: str, body: dict[str, str] | None = None, **fields: str) -> tuple[int, str]:
        headers = {"Cookie": self.cookie, "Content-Type": "application/json"} | fields
        data = None if body is None else json.dumps(body).encode()
        try:
            with urllib.request.urlopen(
                urllib.request.Request(self.base_url + path, data, headers), timeout=30
            ) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as refused:
            return refused.code, refused.read().decode()

    def rows(self, path: str) -> list[dict[str, object]]:
        return json.loads(self.fetch("/api/" + path)[1])["rows"]


class Http(unittest.TestCase):
    def test_a_login_link_works_once(self) -> None:
        session = Session()
        self.assertEqual(session.fetch("/")[0], 200)
        self.assertEqual(session.fetch("/", Cookie="")[0], 401)
        self.assertEqual(session.fetch("/api/nodes", Cookie=session.cookie[:-1] + "x")[0], 401)
        again = session.fetch(session.link.removeprefix(session.base_url))
        self.assertEqual(again[0], 401)
        self.assertIn("troupe dashboard", again[1])

    def test_lists_are_searched_and_sorted_and_jobs_are_killed(self) -> None:
        session = Session()
        number = submit("--name", "greeter", "--cpus", "0.1", "--", "sh", "-c", "echo hello; sleep 1000")
        wait_until(lambda: any(row["phase"] == "running" for row in session.rows("jobs?q=GREETER")))
        self.assertEqual(session.rows("jobs?phase=ended&q=greeter"), [])
        troupe("job", "wait", submit("--cpus", "0.1", "--", "hello"))
        for view in ("actors", "jobs"):
            names = [row["name"] for row in session.rows(f"{view}?sort=-name")]
            self.assertEqual(names, sorted(names, key=str, reverse=True))
        wait_until(lambda: "hello" in session.fetch(f"/api/logs?target=job:{number}")[1])
        self.assertEqual(
            session.fetch("/api/kill", {"target": f"job:{number}"}, **{"Content-Type": "text/plain"})[0], 400
        )
        self.assertEqual(session.fetch("/api/kill", {"target": f"job:{number}"})[0], 200)
        wait_until(lambda: job(number)["state"] == "failed")
        self.assertIn("nobody", session.fetch("/api/kill", {"target": "nobody"})[1])

    def test_a_job_has_its_attempts_and_its_log(self) -> None:
        session = Session()
        number = submit("--cpus", "0.1", "--env", "KEY=made-up-secret", "--", "sh", "-c", "seq 20000; exit 3")
        troupe("job", "wait", number, status=3)
        text = session.fetch(f"/api/job?id={number}")[1]
        self.assertNotIn("made-up-secret", text)
        self.assertEqual(
            [(one["cause"], one["status"]) for one in json.loads(text)["history"]], [("exited", 3)]
        )
        (row,) = session.rows(f"jobs?phase=failed&job={number}")
        self.assertEqual((row["phase"], row["state"], row["queue"]), ("ended", "failed", "default"))
        log = session.fetch(f"/api/logs?target=job:{number}")[1].splitlines()
        self.assertIn("left out", log[0])
        self.assertEqual(log[-1], "20000")
        self.assertEqual(len(session.fetch(f"/api/logs?target=job:{number}&all=1")[1].splitlines()), 20000)
        self.assertIn("not found", session.fetch("/api/job?id=999999")[1])
        self.assertEqual(
            [session.fetch(f"/api/job?id={word}")[0] for word in ("999999", "x", f"{number}_1")], [404] * 3
        )
        self.assertEqual(session.fetch(f"/api/logs?target=job:{number}_1&all=1")[0], 503)

    def test_the_default_icon_is_not_an_error(self) -> None:
        self.assertEqual(Session().fetch("/favicon.ico")[0], 200)

    def test_a_job_is_held_and_released(self) -> None:
        session = Session()
        number = submit("--cpus", "1000", "--", "true")
        for action, held in (("hold", True), ("release", False)):
            self.assertEqual(session.fetch(f"/api/{action}/job", {"target": number})[0], 200)
            self.assertEqual(job(number)["held"], held)
        self.assertEqual(session.fetch("/api/stop/job", {"target": number})[0], 200)
        self.assertIn("waiting", session.fetch("/api/hold/job", {"target": number})[1])

    def test_the_pages_of_a_long_list_have_every_job_once(self) -> None:
        session = Session()
        troupe("run", "hello")
        array = submit("--hold", "--array", "1-2500", "--", "true")
        self.addCleanup(troupe, "job", "stop", array)
        troupe("run", "hello")
        (row,) = [row for row in session.rows("jobs?sort=-job") if row.get("array") == int(array)]
        self.assertEqual((row["job"], row["members"], row["state"]), (int(array), 2500, "waiting"))
        self.assertEqual(
            [row["job"] for row in session.rows("gangs") if row["job"] >= int(array)], [int(array)]
        )
        first = json.loads(session.fetch(f"/api/jobs?sort=-job&array={array}")[1])
        numbers = [
            row["job"]
            for page in range(first["pages"])
            for row in session.rows(f"jobs?sort=-job&array={array}&page={page + 1}")
        ]
        self.assertEqual(numbers, sorted(set(numbers), reverse=True))
        self.assertEqual(len(numbers), first["total"])
        self.assertEqual(len(numbers), 2500)

    def test_changes_are_sent_as_events(self) -> None:
        session = Session()
        connection = http.client.HTTPConnection(session.base_url.removeprefix("http://"), timeout=60)
        connection.request("GET", "/api/events", headers={"Cookie": session.cookie})
        response = connection.getresponse()

        def number() -> int:
            while not (line := response.readline()).startswith(b"data:"):
                self.assertTrue(line)
            return int(line.split()[1])

        first = number()
        stop = submit("--cpus", "0.1", "--", "true")
        self.assertGreater(number(), first)
        troupe("job", "wait", stop)
        connection.close()

    def test_metrics_require_the_token(self) -> None:
        session = Session()
        self.assertEqual(session.fetch("/metrics")[0], 401)
        status, text = session.fetch(
            "/metrics", Authorization="Bearer " + os.environ["TROUPE_TOKEN"], Cookie=""
        )
        self.assertEqual(status, 200)
        self.assertIn('troupe_nodes{state="alive"} 1\n', text)
        for line in text.splitlines():
            self.assertRegex(
                line, r'^(# (HELP|TYPE) troupe_\w+ .+|troupe_\w+(\{(\w+="([^"\\]|\\.)*",?)+\})? [-+.e\d]+)$'
            )


if __name__ == "__main__":
    unittest.main()
