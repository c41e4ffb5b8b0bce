"""Tries every request of the head and the agent, and every dashboard route, as each kind of caller.

Alice owns the jobs and actors. SECRET is in their arguments, environment and logs.
"""

import http.client
import json
import re
import subprocess
import unittest
from dataclasses import dataclass

from support import TOP
from support.processes import wait_for_output
from support.waiting import TIMEOUT_SECONDS

from multi_user_case import SECRET, MultiUserCase

# "job" is the token of a job of Bob's, and "cluster" is the cluster token.
CALLERS = ("nobody", "revoked", "viewer", "job", "bob", "alice", "administrator", "cluster")
NOBODY = frozenset()
CLUSTER = frozenset({"cluster"})
ADMINISTRATORS = CLUSTER | {"administrator"}
MONITORS = ADMINISTRATORS | {"viewer"}
OWNER = ADMINISTRATORS | {"alice"}
MEMBERS = OWNER | {"bob", "job"}
EVERYONE = MEMBERS | {"viewer"}


@dataclass
class Row:
    allowed: frozenset
    parameters: str = ""
    reveals: bool = False  # The owner's response contains SECRET.
    response: str = "^ok"  # A pattern for the responses to allowed callers.


JOB = "filter = (ids = [{job}])"
STRANGE_JOURNAL = Row(MEMBERS, "actor = {actor}, incarnation = 1", response="is not the current one")
SERVED = "^(ok|failed)"

# The keys are the requests that lead to the capability.
HEAD = {
    (): {
        "Head.join": Row(CLUSTER, 'info = (name = "{unique}", hostId = "{unique}", supportsUsers = true)'),
        "Head.openJob": Row(MEMBERS, 'info = (name = "test")'),
        "Head.admin": Row(EVERYONE),
        "Head.alive": Row(EVERYONE),
        "Door.blobs": Row(MEMBERS),
        "Door.programFile": Row(OWNER, "job = {program}", response=SERVED),
    },
    ("Door.blobs",): {
        "BlobStore.missing": Row(MEMBERS),
        "BlobStore.add": Row(MEMBERS),
        "BlobStore.read": Row(MEMBERS, 'blob = "{blob}"', response=SERVED),
        "BlobStore.keep": Row(MEMBERS, 'name = "test"'),
        "BlobStore.drop": Row(MEMBERS, 'name = "test"'),
    },
    ("Door.blobs", "BlobStore.add"): {
        "Upload.write": Row(MEMBERS, 'bytes = "x"'),
        "Upload.end": Row(MEMBERS),
    },
    ("Head.join",): {
        name: Row(CLUSTER, response=SERVED)
        for name in (
            "Membership.report Membership.heartbeat Membership.printed Membership.workerSession Membership.nodes Membership.leave "
            "Membership.unknownActors Membership.checkJournals "
            "TaskMembership.reportTasks TaskMembership.reportFaults TaskMembership.checkClaim"
        ).split()
    },
    ("Head.openJob",): {
        "Session.spawn": Row(MEMBERS),
        "Session.resolve": Row(OWNER, "actor = {actor}"),
        "Session.find": Row(OWNER, 'name = "~alice/vault"'),
        "Session.why": Row(OWNER, "actor = {actor}"),
        "Session.takeOver": Row(frozenset({"alice"}), "actor = {actor}", response=SERVED),
        "Session.nodes": Row(MEMBERS),
        "Session.limits": Row(MEMBERS),
        "Session.journalLoad": STRANGE_JOURNAL,
        "Session.journalAppend": STRANGE_JOURNAL,
        "Session.journalSnapshot": STRANGE_JOURNAL,
        "Session.stateToRestore": STRANGE_JOURNAL,
        "Session.mayRestore": Row(
            MEMBERS, "of = (actor = {actor}, incarnation = 1)", response="is not the current one"
        ),
        "Session.keptMessages": Row(MEMBERS, "of = (actor = {actor}, incarnation = 1), count = 1"),
        "Session.lostMessages": Row(MEMBERS),
        "Session.pendingMessages": Row(MEMBERS),
        "Session.endsWithJob": Row(MEMBERS),
        "Session.groupJoin": Row(
            OWNER, "join = (group = {actor}, members = [{actor}], patienceMs = 1)", response=SERVED
        ),
        "Session.groupResume": Row(
            OWNER,
            "group = {actor}, members = [{actor}], formed = (generation = 1, ranks = [(actor = {actor})])",
            response=SERVED,
        ),
        "Session.groupLeave": Row(OWNER, "group = {actor}, actor = {actor}", response=SERVED),
        "Session.groupPost": Row(OWNER, "group = {actor}, patienceMs = 1", response=SERVED),
        "Session.flushOutput": Row(MEMBERS),
        "Session.leave": Row(MEMBERS),
        "Session.lend": Row(MEMBERS, "actor = {actor}"),
        "Session.giveWay": Row(MEMBERS),
        "Session.gangCreate": Row(ADMINISTRATORS, "gang = (priority = 5)", response=SERVED),
        "Session.gangAwait": Row(OWNER, "gang = {actor}, now = true", response=SERVED),
        "Session.gangRemove": Row(OWNER, "gang = {actor}", response=SERVED),
        "Session.retainProgram": Row(MEMBERS),
        "Observed.observe": Row(MEMBERS),
    },
    ("Head.admin", "JobsAdmin.execInJob"): {
        "AttachedProcess.write": Row(OWNER, 'bytes = "x"', response=SERVED),
        "AttachedProcess.closeInput": Row(OWNER),
        "AttachedProcess.resize": Row(OWNER, response=SERVED),
        "AttachedProcess.read": Row(OWNER, reveals=True),
        "AttachedProcess.keepAlive": Row(OWNER),
        "AttachedProcess.terminate": Row(OWNER),
    },
    ("Head.admin", "BackupAdmin.backup"): {"BackupSource.read": Row(CLUSTER, response=SERVED)},
    ("Head.admin",): {
        "Admin.status": Row(EVERYONE),
        "Admin.nodes": Row(EVERYONE),
        "Admin.jobs": Row(EVERYONE),
        "Admin.actors": Row(EVERYONE, "limit = 100"),
        "Admin.logs": Row(OWNER, 'target = "~alice/vault", lines = 10', reveals=True),
        "Admin.vacate": Row(ADMINISTRATORS, 'node = "absent"', response=SERVED),
        "Admin.drain": Row(ADMINISTRATORS, 'node = "a", on = false, noticeMs = -1', response=SERVED),
        **{
            f"Admin.{name}": Row(OWNER, 'target = "~alice/vault"', response=SERVED)
            for name in ("exportService", "restoreService", "resume", "deleteState", "settleMessages")
        },
        "Admin.keptFiles": Row(MEMBERS),
        "Admin.queues": Row(EVERYONE),
        "Admin.setQueues": Row(
            ADMINISTRATORS, 'queues = [(name = "default", weight = 1)], halfLifeMs = 60000'
        ),
        "BackupAdmin.backup": Row(CLUSTER),
        "FleetAdmin.fleet": Row(EVERYONE),
        "FleetAdmin.dashboard": Row(EVERYONE),
        "ObserverAdmin.changes": Row(EVERYONE),
        "ObserverAdmin.findActors": Row(EVERYONE, "search = (limit = 100)"),
        "ObserverAdmin.findJobs": Row(EVERYONE, reveals=True),
        "ObserverAdmin.events": Row(EVERYONE, "search = (limit = 1000)"),
        "ObserverAdmin.notes": Row(EVERYONE, 'board = "sweeps"'),
        "ObserverAdmin.alarms": Row(EVERYONE),
        "ObserverAdmin.metrics": Row(MONITORS),
        "ObserverAdmin.record": Row(MEMBERS, "ms = 1"),
        "ObserverAdmin.timeline": Row(EVERYONE),
        "ObserverAdmin.overview": Row(EVERYONE),
        "ObserverAdmin.stacks": Row(OWNER, 'target = "~alice/vault"', response=SERVED),
        "JobsAdmin.submitJob": Row(
            MEMBERS, 'spec = (name = "test", command = ["true"], workdir = "/"), held = true'
        ),
        "JobsAdmin.listJobs": Row(EVERYONE, "limit = 100, details = true", reveals=True),
        "JobsAdmin.awaitJobs": Row(EVERYONE, "ids = [{job}], timeoutMs = 1"),
        "JobsAdmin.holdJobs": Row(OWNER, JOB, response=SERVED),
        "JobsAdmin.releaseJobs": Row(OWNER, JOB, response=SERVED),
        "JobsAdmin.jobUsage": Row(EVERYONE),
        "JobsAdmin.usageReport": Row(EVERYONE, "untilUnixMs = 1"),
        "JobsAdmin.supportsJobOptions": Row(EVERYONE),
        "JobsAdmin.changeJobs": Row(OWNER, JOB + ", change = (signal = 18)", response=SERVED),
        "JobsAdmin.readJobLog": Row(OWNER, "job = {job}, attempt = 1", reveals=True),
        "JobsAdmin.execInJob": Row(
            OWNER, 'job = {job}, request = (command = ["sh", "-c", "echo $KEY; cat"])'
        ),
        "UsersAdmin.whoAmI": Row(EVERYONE),
        "UsersAdmin.listUsers": Row(EVERYONE),
        "UsersAdmin.addUser": Row(ADMINISTRATORS, 'user = (name = "{unique}")'),
        "UsersAdmin.updateUser": Row(ADMINISTRATORS, 'name = "alice", changesRole = true, role = user'),
        "UsersAdmin.revokeUser": Row(ADMINISTRATORS, 'name = "revoked"'),
        "UsersAdmin.share": Row(OWNER, 'share = (user = "administrator", job = {job})'),
        "UsersAdmin.auditLog": Row(OWNER, 'user = "alice", limit = 1000'),
        "UsersAdmin.recordAction": Row(MEMBERS, 'action = "deploy", target = "test"'),
        "UsersAdmin.actAs": Row(CLUSTER),
        "JobsAdmin.stopJobs": Row(OWNER, JOB, response=SERVED),
        "Admin.kill": Row(OWNER, 'target = "job:{program}"', response=SERVED),
        "UsersAdmin.rotateToken": Row(OWNER, 'name = "alice", graceMs = 600000'),
    },
}
SESSION_KILL = {("Head.openJob",): {"Session.kill": Row(OWNER, "actor = {actor}")}}
ENDINGS = {"Admin.shutdown": Row(ADMINISTRATORS), "Admin.leave": Row(ADMINISTRATORS)}

# The node's TCP port. A user sees only that user's own object store.
NODE_PORT = {
    "NodeDoor.blobs": Row(CLUSTER),
    "RemoteStoreDoor.enter": Row(MEMBERS),
    "OtherStore.memory": Row(EVERYONE),
    "OtherStore.users": Row(EVERYONE),
    "OtherStore.list": Row(EVERYONE, "limit = 10"),
    **{
        f"OtherStore.{name}": Row(CLUSTER, response=SERVED)
        for name in "hello borrow give claimed source fetched keep home vacate fetchSmall readRanges inherited".split()
    },
}
# The node's sockets for local processes. Users have a socket of their own.
OBJECT_STORE = [
    f"ObjectStore.{name}" for name in "attach update lease create get cancel prepareTask readRanges".split()
]
# These capabilities are handed to the head, a node or a remote driver. No address serves them to anybody.
PRIVATE = {
    "Agent": "startJob checkProgram place destroy endJob shutdown logs flushOutput readJournal storeJournal dropJournal keptFiles",
    "TaskAgent": "runTask stopTask readTaskLog execInTask changeTask",
    "WorkersAgent": "register report",
    "Worker": "place destroy newSession ping end flushOutput",
    "JobClient": "changed output nodeLost groupBroken leaveSoon readProgramFile stacks flightRecord handOver exportState waits deadlock pendingMessages settleMessages",
    "StateSource": "read",
    "DirectorySource": "read",
    "Pause": "ended",
    "ObjectClient": "lost giveBack gone",
    "RemoteStore": "write open",
    "ObjectReader": "read",
}
PRIVATE_REQUESTS = [
    f"{interface}.{method}" for interface, methods in PRIVATE.items() for method in methods.split()
]

# The values are the query, or the target of a POST.
PAGES = {
    "/favicon.ico": Row(frozenset(CALLERS)),
    "/open": Row(NOBODY, "key=wrong"),
    "/": Row(EVERYONE),
    "/metrics": Row(MONITORS),
    "/api/events": Row(EVERYONE),
    "/api/job": Row(EVERYONE, "id={job}", reveals=True),
    "/api/logs": Row(OWNER, "target=job:{job}", reveals=True),
    "/api/trial_log": Row(EVERYONE, "directory=absent&trial=1"),
    **{
        f"/api/{name}": Row(EVERYONE)
        for name in "notes overview cluster actors ends nodes autoscaler workflows jobs queues gangs users audit usage job_use".split()
    },
}
ACTIONS = {
    "/api/hold/job": Row(OWNER, "{job}"),
    "/api/release/job": Row(OWNER, "{job}"),
    "/api/drain": Row(ADMINISTRATORS, "absent"),
    "/api/undrain": Row(ADMINISTRATORS, "a"),
    "/api/stop/sweep": Row(ADMINISTRATORS, "absent"),
    "/api/stop/job": Row(OWNER, "{job}"),
    "/api/kill": Row(OWNER, "job:{program}"),
}


class Tables(unittest.TestCase):
    def test_every_request_has_a_row(self):
        declared = set()
        for schema in (TOP / "core/protocol").glob("*.capnp"):
            text = re.sub(r"#.*", "", schema.read_text())
            for interface, body in re.findall(r"\binterface\s+(\w+)[^{]*\{([^}]*)\}", text):
                declared |= {
                    f"{interface}.{method}" for method in re.findall(r"\b(?!obsolete)(\w+)\s*@\d+", body)
                }
        rows = {name for table in (HEAD, SESSION_KILL) for group in table.values() for name in group}
        self.assertEqual(declared, rows | {*ENDINGS, *NODE_PORT, *OBJECT_STORE, *PRIVATE_REQUESTS})

    def test_every_route_has_a_row(self):
        source = TOP / "tools/dashboard"
        routes = {
            route
            for file in source.glob("*.cpp")
            for route in re.findall(r'path(?: == |\.starts_with\()"(/[^"]*)"', file.read_text())
        }
        routes |= {
            "/api/" + name for name in re.findall(r'name == "(\w+)"', (source / "lists.cpp").read_text())
        }
        self.assertEqual(routes - {"/api/"}, {*PAGES, *ACTIONS})


class Permissions(MultiUserCase):
    def setUp(self):
        super().setUp()
        self.start_cluster()
        self.count = 0
        for name in ("alice", "bob", "revoked"):
            self.add_user(name)
        for role in ("viewer", "administrator"):
            self.add_user(role, "--role", role)
        self.tokens["job"] = self.wait_for_log(
            self.submit("bob", "echo $TROUPE_TOKEN; sleep 3000"), r"job~\S+"
        )[0]
        self.cookies = {caller: self.log_in(caller) for caller in CALLERS if caller != "nobody"}
        self.call("troupe", "user", "revoke", "revoked")
        job = self.submit(
            "alice", f"echo {SECRET}; sleep 3000", "--env", f"KEY={SECRET}", "--grace-period", "0s"
        )
        self.wait_for_log(job, SECRET)
        wait_for_output(
            self.start_as(
                "alice", self.public_program("security_probe"), "hold", "vault", SECRET, KEY=SECRET
            ),
            "holding",
        )
        actors = self.request("cluster", "Head.admin", "()", "Admin.actors", "(limit = 10)")
        upload = (
            "Door.blobs",
            "()",
            "BlobStore.add",
            "()",
            "Upload.write",
            f'(bytes = "{SECRET}")',
            "Upload.end",
            "()",
        )
        self.values = {
            "job": job,
            "program": re.search(r"job = (\d+)", actors)[1],
            "actor": re.search(r"actor = (\d+)", actors)[1],
            "blob": re.search(r'blob = "(.*)"', self.request("alice", *upload))[1],
        }

    def request(self, caller, *steps, address=None):
        command = ["rpc_request", address or self.head.address, *steps]
        return subprocess.run(
            command,
            env=self.env | {"TROUPE_TOKEN": self.tokens[caller]},
            capture_output=True,
            text=True,
            check=True,
        ).stdout

    def fill(self, text):
        self.count += 1
        return text.format(unique=f"new{self.count}", **self.values)

    def judge(self, row, caller, is_refused, response):
        self.assertEqual(not is_refused, caller in row.allowed, response)
        if caller not in OWNER:
            self.assertNotIn(SECRET, response)
        elif row.reveals:
            self.assertIn(SECRET, response)

    def check(self, name, row, way=(), address=None, callers=CALLERS):
        rows = {name: row for group in HEAD.values() for name, row in group.items()} | {name: row}
        for caller in callers:
            with self.subTest(name, caller=caller):
                steps = [
                    word for step in (*way, name) for word in (step, f"({self.fill(rows[step].parameters)})")
                ]
                response = self.request(caller, *steps, address=address)
                is_refused = (
                    response.startswith("refused")
                    or "permission denied" in response
                    and name == "Session.resolve"
                )
                self.judge(row, caller, is_refused, response)
                if not is_refused:
                    self.assertRegex(response, row.response)

    def check_table(self, table):
        for way, group in table.items():
            for name, row in group.items():
                self.check(name, row, way)

    def test_requests_of_the_head(self):
        read = ("Door.blobs", "()", "BlobStore.read", self.fill('(blob = "{blob}")'))
        self.assertIn(SECRET, self.request("alice", *read))
        self.check_table(HEAD)

    def test_killing_an_actor(self):
        self.check_table(SESSION_KILL)

    def test_shutting_down_the_head(self):
        for name, row in ENDINGS.items():
            self.check(
                name, row, ["Head.admin"], callers=[caller for caller in CALLERS if caller not in row.allowed]
            )
        for name, row in ENDINGS.items():
            for caller in row.allowed:
                self.check(name, row, ["Head.admin"], callers=[caller])
                self.head.wait(TIMEOUT_SECONDS)
                self.start_cluster(nodes=())

    def test_requests_of_the_agent(self):
        node = self.request("cluster", "Head.admin", "()", "Admin.nodes", "()")
        port = "127.0.0.1:" + re.search(r"objectsPort = (\d+)", node)[1]
        own, users = (
            "unix:" + re.search(rf'\b{field} = "(.*?)"', node)[1]
            for field in ("objectsPath", "usersObjectsPath")
        )
        for name in OBJECT_STORE:
            self.check(name, Row(CLUSTER, response=SERVED), address=own)
            self.check(name, Row(MEMBERS - CLUSTER, response=SERVED), address=users)
        for name in PRIVATE_REQUESTS:
            for address in (self.head.address, port):
                self.check(name, Row(NOBODY), address=address)
        for name, row in NODE_PORT.items():
            self.check(name, row, address=port)

    def fetch(self, method, path, headers, body=None):
        connection = http.client.HTTPConnection(self.dashboard, timeout=60)
        self.addCleanup(connection.close)
        connection.request(method, path, body, headers)
        return connection.getresponse()

    def log_in(self, caller):
        self.dashboard, path = re.search(
            r"http://([^/]+)(\S+)", self.run_as(caller, "troupe", "dashboard")
        ).groups()
        return self.fetch("GET", path, {}).getheader("Set-Cookie").split(";")[0]

    def test_routes_of_the_dashboard(self):
        for path, row in (PAGES | ACTIONS).items():
            for caller in CALLERS:
                with self.subTest(path, caller=caller):
                    headers = {
                        "Cookie": self.cookies.get(caller, ""),
                        "Authorization": f"Bearer {self.tokens[caller]}",
                    }
                    if path in ACTIONS:
                        body = json.dumps({"target": self.fill(row.parameters)})
                        response = self.fetch(
                            "POST", path, headers | {"Content-Type": "application/json"}, body
                        )
                    else:
                        response = self.fetch("GET", f"{path}?{self.fill(row.parameters)}", headers)
                    text = "" if path == "/api/events" else response.read().decode()
                    self.judge(row, caller, response.status in (401, 403), f"{response.status} {text}")
                    if caller in row.allowed and path in PAGES:
                        self.assertEqual(response.status, 200, text)


if __name__ == "__main__":
    unittest.main()
