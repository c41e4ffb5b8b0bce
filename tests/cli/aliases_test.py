"""Old and new names of flags and keys, the units that they accept, and --head."""

import json
import unittest

from support.cluster import ClusterCase
from support.waiting import TIMEOUT_SECONDS, wait_until

RESOURCE_UNITS = 10_000  # TROUPE_GANG_PLACES counts in ten-thousandths.


class Commands(ClusterCase):
    def troupe(self, *arguments: str, status: int = 0) -> str:
        return self.call("troupe", *arguments, status=status)

    def write(self, name: str, text: str) -> str:
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        return str(path)

    def submit(self, *arguments: str) -> str:
        lines = self.troupe("job", "submit", "--json", *arguments).splitlines()
        return str(json.loads(next(line for line in lines if line.startswith("{")))["job"])

    def state(self, number: str) -> str:
        jobs = map(json.loads, self.troupe("job", "list", "--json").splitlines())
        return str(next(job["state"] for job in jobs if str(job["job"]) == number))


class Files(Commands):
    def test_a_sweep_file_means_the_same_in_every_encoding(self) -> None:
        text = "program: a\r\nmethod: grid\r\nmetric: {name: loss}\r\nparameters:\r\n  a: {values: [é€]}\r\n"
        for encoding in ("utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32", "cp1252"):
            file = self.directory / f"{encoding}.yaml"
            file.write_bytes(text.encode(encoding))
            self.assertIn('"a":"é€"', self.troupe("sweep", "ask", str(self.directory / encoding), "--file", str(file)), encoding)

    def test_help_is_also_a_command(self) -> None:
        self.assertEqual(self.troupe("help", "job"), self.troupe("job", "--help"))


class Jobs(Commands):
    def setUp(self) -> None:
        super().setUp()
        self.start_head()
        self.start_node("--cpus", "4", "--memory", "16GiB")

    def with_flags(self, script: str, *flags: str) -> list[str]:
        return [*flags, "--", "sh", "-c", script]

    def with_keys(self, script: str, *lines: str) -> list[str]:
        name = f"job{len(list(self.directory.glob('job*.yaml')))}.yaml"
        return [self.write(name, "\n".join([f"command: {json.dumps(script)}", *lines, ""]))]

    def output(self, arguments: list[str]) -> str:
        return self.troupe("job", "logs", self.submit("--wait", *arguments)).strip()

    def test_workdir(self) -> None:
        self.write("code/marker", "found\n")
        for flag in ("--workdir", "--chdir", "--folder"):
            self.assertEqual(self.output(self.with_flags("cat marker", flag, "code")), "found", flag)
        for key in ("workdir", "folder"):
            self.assertEqual(self.output(self.with_keys("cat marker", f"{key}: code")), "found", key)

    def test_upload_workdir(self) -> None:
        self.write("code/marker", "found\n")
        script = "cat marker; rm marker"  # It removes only the copy.
        for flag in ("--upload-workdir", "--ship"):
            self.assertEqual(self.output(self.with_flags(script, "--workdir", "code", flag)), "found", flag)
        for key in ("upload_workdir", "ship"):
            self.assertEqual(self.output(self.with_keys(script, "workdir: code", f"{key}: true")), "found", key)
        self.assertTrue((self.directory / "code/marker").exists())

    def test_grace_period_and_durations(self) -> None:
        script = "echo $TROUPE_NOTICE_MS"
        for value, milliseconds in {"1h30m": "5400000", "01:30:00": "5400000", "90": "90000", "1.001s": "1001"}.items():
            with self.subTest(value):
                for flag in ("--grace-period", "--notice"):
                    self.assertEqual(self.output(self.with_flags(script, flag, value)), milliseconds, flag)
                for key in ("grace_period", "notice"):
                    self.assertEqual(self.output(self.with_keys(script, f"{key}: {value}")), milliseconds, key)
        self.assertEqual(self.output(["--notice", "2s", *self.with_keys(script, "grace_period: 1s")]), "2000")
        self.assertEqual(self.output(["--grace-period", "2s", *self.with_keys(script, "notice: 1s")]), "2000")

    def test_estimate(self) -> None:
        """While a large job waits for the first one, only jobs that are shorter than the estimate are backfilled."""
        for first in (
            self.with_flags("sleep 1000", "--cpus", "3", "--estimate", "1h30m"),
            self.with_flags("sleep 1000", "--cpus", "3", "--time", "01:30:00"),
            self.with_keys("sleep 1000", "cpus: 3", "estimate: 01:30:00"),
            self.with_keys("sleep 1000", "cpus: 3", "time: 1h30m"),
        ):
            running = self.submit(*first)
            wait_until(lambda running=running: self.state(running) == "running")
            large = self.submit("--cpus", "4", "--", "true")
            longer = self.submit("--estimate", "100min", "--", "true")
            self.submit("--wait", "--estimate", "80min", "--", "true")
            self.assertEqual(self.state(longer), "waiting", first)
            self.troupe("job", "stop", running)
            self.troupe("job", "wait", large, longer)

    def test_an_estimate_does_not_stop_the_job(self) -> None:
        for flag in ("--estimate", "--time"):
            self.assertEqual(self.output(self.with_flags("sleep 1; echo done", flag, "1ms")), "done")

    def test_sizes(self) -> None:
        script = "echo $TROUPE_GANG_PLACES"
        for value, size in {"8gb": 8 * 10**9, "8GB": 8 * 10**9, "8Gi": 8 << 30, "8GiB": 8 << 30}.items():
            for arguments in (self.with_flags(script, "--memory", value), self.with_keys(script, f"memory: {value}")):
                self.assertRegex(self.output(arguments), rf" memory {size * RESOURCE_UNITS}\b", arguments)

    def test_memory_without_a_unit_is_an_error(self) -> None:
        self.assertIn("2000MiB", self.troupe("job", "submit", "--memory", "2000", "--", "true", status=2))
        self.assertIn("2000MiB", self.troupe("job", "submit", *self.with_keys("true", "memory: 2000"), status=1))


class Names(Commands):
    def test_an_old_flag_and_its_new_name_are_one_option(self) -> None:
        for command, new, old in (
            (["job", "submit"], "--workdir", "--folder"),
            (["job", "submit"], "--estimate", "--time"),
            (["job", "submit"], "--grace-period", "--notice"),
            (["node"], "--grace-period", "--notice"),
            (["node"], "--head-timeout", "--head-patience"),
            (["simulate"], "--grace-period", "--notice"),
        ):
            self.assertIn(f'{new} takes one value, got "1", "2"', self.troupe(*command, new, "1", old, "2", status=2))

    def test_a_job_file_with_both_keys_is_refused(self) -> None:
        for new, old, value in (("workdir", "folder", "."), ("upload_workdir", "ship", "true"), ("estimate", "time", "1m"), ("grace_period", "notice", "1m")):
            file = self.write("job.yaml", f"command: ls\n{new}: {value}\n{old}: {value}\n")
            self.assertIn(f"both {new} and its alias {old}", self.troupe("job", "submit", file, status=1))

    def test_suggestions_have_only_new_keys(self) -> None:
        message = self.troupe("job", "submit", self.write("job.yaml", "command: ls\nfoldr: .\n"), status=1)
        self.assertIn("workdir", message)
        self.assertNotRegex(message, r"\b(folder|ship|time|notice)\b")

    def test_metadata(self) -> None:
        self.write("echo/model.py", "def handle(model, request): return 'here'")
        for name, flag in (("new", "--metadata"), ("old", "--fact")):
            self.assertEqual(json.loads(self.troupe("model", "push", name, "echo", flag, "data=v1", "--json"))["facts"]["data"], "v1")
            self.assertIn("--metadata requires --push", self.troupe("sweep", "best", flag, "data=v1", status=2))

    def test_the_grace_period_of_a_simulation(self) -> None:
        cluster = self.write("cluster.yaml", "nodes: [{count: 1, gpus: 8}]\n")
        trace = self.write("trace.csv", "job_id,num_gpu,submit_time,duration\n1,8,0,3600\n2,8,60,10\n")
        for flag, value in (("--grace-period", "90"), ("--grace-period", "1m30s"), ("--grace-period", "01:30"), ("--notice", "90")):
            result = json.loads(self.troupe("simulate", "--cluster", cluster, "--trace", trace, "--policy", "shortest", "--json", flag, value))
            self.assertEqual(result["jobs"][1]["start_time"], 150, value)

    def test_head_timeout(self) -> None:
        head = self.start_head("--grace", "1h30m")
        nodes = [self.start_node("--head-timeout", "1s"), self.start_node("--head-patience", "1")]
        staying = self.start_node("--head-timeout", "01:30:00")
        self.stop_head(head)
        for node in nodes:
            node.wait(60)  # The default is 10 minutes.
        self.assertIsNone(staying.poll())

    def test_a_plain_heartbeat_timeout_is_in_milliseconds(self) -> None:
        # The limit is one hour. The parser validates the value before it prints the help.
        for value, status in {"3600000": 0, "3600001": 2, "1h": 0, "3601s": 2, "100": 0, "99": 2}.items():
            self.troupe("head", "--heartbeat-timeout", value, "--help", status=status)


class Autoscaler(Commands):
    def refusal(self, settings: str, top: str = "") -> str:
        return self.troupe("head", "--autoscale", self.write("fleet.yaml", f"{top}\ntypes:\n  a: {{cpus: 1, {settings}}}\n"), status=1)

    def test_old_and_new_keys_have_the_same_effect(self) -> None:
        for idle, provider, low, high in (("idle_timeout", "provider", "min", "max"), ("idle", "engine", "least", "most")):
            self.env["TROUPE_HOME"] = str(self.directory / idle)
            settings = f"{provider}: local, cpus: 1, memory: 8gb, {low}: 1, {high}: 2, options: [--object-memory, 0]"
            head = self.start_head("--autoscale", self.write("fleet.yaml", f"{idle}: 1\ntypes:\n  a: {{{settings}}}\n"))
            (found,) = json.loads(self.troupe("status", "--json"))["autoscaler"]["types"]
            self.assertEqual((found["least"], found["most"], found["resources"]["memory"]), (1, 2, 8 * 10**9))
            self.submit("--wait", "--nodes", "2", "--", "true")
            wait_until(lambda: sum(node["alive"] for node in self.listed("nodes")) == 1)  # The default is 5 minutes.
            self.troupe("down")
            head.wait(TIMEOUT_SECONDS)

    def test_old_and_new_keys_are_validated_alike(self) -> None:
        for key in ("startup_timeout", "join"):
            self.assertIn(f"{key} must be a duration > 0", self.refusal(f"max: 1, {key}: 0"))
        for provider, grace in (("provider", "grace_period"), ("engine", "notice")):
            self.assertIn("grace period of 5400s", self.refusal(f"max: 1, {provider}: slurm, time: 01:30:00, {grace}: 1h30m"))
            self.assertIn(f"unknown key {grace}", self.refusal(f"max: 1, {provider}: local, {grace}: 1m"))

    def test_both_keys_are_refused(self) -> None:
        for settings, new, old in (
            ("max: 1, provider: local, engine: local", "provider", "engine"),
            ("max: 1, most: 1", "max", "most"),
            ("max: 1, min: 0, least: 0", "min", "least"),
            ("max: 1, startup_timeout: 1m, join: 1m", "startup_timeout", "join"),
            ("max: 1, provider: slurm, grace_period: 1m, notice: 1m", "grace_period", "notice"),
        ):
            self.assertIn(f"both {new} and its alias {old}", self.refusal(settings))
        self.assertIn("both idle_timeout and its alias idle", self.refusal("max: 1", "idle_timeout: 1m\nidle: 1m"))


class OtherCluster(Commands):
    """The current cluster has no node, and no command may connect to it."""

    def setUp(self) -> None:
        super().setUp()
        self.env["PATH"] = self.env["PATH"].replace(":", ":/usr/bin:", 1)  # Models run on the system's Python.
        self.start_head()
        self.address = self.start_head("--state", str(self.directory / "other")).address
        self.other = ("--head", self.address)
        self.start_node(*self.other)

    def tearDown(self) -> None:
        self.assertEqual((self.listed("nodes"), self.listed("jobs")), ([], []))

    def test_run(self) -> None:
        self.assertIn(self.address, self.troupe("run", *self.other, "printenv", "TROUPE_HEAD"))

    def test_job(self) -> None:
        number = self.submit(*self.other, "--", "echo", "hello")
        self.troupe("job", "wait", number, *self.other)
        self.assertEqual(self.troupe("job", "logs", number, *self.other), "hello\n")
        waiting = self.submit(*self.other, "--cpus", "64", "--", "true")
        self.assertIn("waiting", self.troupe("job", "list", *self.other))
        self.troupe("job", "stop", waiting, *self.other)

    def test_sweep(self) -> None:
        trial = ("sh", "x=1,2", "--set", "command=[sh, -c, 'echo loss=1']", "--metric", "loss")
        self.assertIn("2 complete", self.troupe("sweep", "run", *trial, *self.other))
        self.troupe("sweep", "resume", *self.other)

    def test_serve(self) -> None:
        for reply in ("first", "second"):
            self.write("echo/model.py", f"def handle(model, request): return '{reply}'")
            self.troupe("model", "push", "echo", "echo")
            self.troupe("serve", "deploy", "echo", "--port", "0", *self.other)
        self.troupe("serve", "rollback", "echo", *self.other)
        self.troupe("serve", "scale", "echo", "1", *self.other)
        self.assertEqual(json.loads(self.troupe("serve", "status", "--json", *self.other))["versions"][0]["version"], 1)
        self.troupe("serve", "delete", "echo", *self.other)
        self.troupe("serve", "stop", *self.other)


if __name__ == "__main__":
    unittest.main()
