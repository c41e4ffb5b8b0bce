"""The flags and keys of jobs and nodes, the units that they accept, and --head."""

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
    def test_a_sweep_file_means_the_same_with_and_without_a_bom(self) -> None:
        text = "program: a\r\nmethod: grid\r\nmetric: {name: loss}\r\nparameters:\r\n  a: {values: [é€]}\r\n"
        for encoding in ("utf-8", "utf-8-sig"):
            file = self.directory / f"{encoding}.yaml"
            file.write_bytes(text.encode(encoding))
            self.assertIn(
                '"a":"é€"',
                self.troupe("sweep", "ask", str(self.directory / encoding), "--file", str(file)),
                encoding,
            )

    def test_a_file_that_is_not_utf8_is_refused_with_its_line(self) -> None:
        self.start_head()
        file = self.directory / "saved.yaml"
        cluster = self.write("cluster.yaml", "nodes: [{count: 1, gpus: 1, cpus: 1}]\n")
        commands = (
            ("sweep", "preview"),
            ("workflow", "run"),
            ("job", "submit"),
            ("queue", "set"),
            ("serve", "deploy"),
            ("data", "prepare"),
            ("simulate", "--cluster", cluster, "--trace"),
        )
        text = "name: Zürich\r\n"
        one_bad_byte = text.encode() + b"# caf\xe9\r\n"
        for content, line in ((one_bad_byte, 2), (text.encode("utf-16"), 1), (text.encode("utf-16-le"), 1)):
            file.write_bytes(content)
            for command in commands:
                with self.subTest(command=command[0], content=content):
                    message = self.troupe(*command, str(file), status=1)
                    self.assertIn(f"saved.yaml:{line}: expected UTF-8 text", message)
                    self.assertIn("save the file as UTF-8", message)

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
        for flag in ("--workdir", "--chdir"):
            self.assertEqual(self.output(self.with_flags("cat marker", flag, "code")), "found", flag)
        self.assertEqual(self.output(self.with_keys("cat marker", "workdir: code")), "found")

    def test_upload_workdir(self) -> None:
        self.write("code/marker", "found\n")
        script = "cat marker; rm marker"  # It removes only the copy.
        self.assertEqual(
            self.output(self.with_flags(script, "--workdir", "code", "--upload-workdir")), "found"
        )
        self.assertEqual(
            self.output(self.with_keys(script, "workdir: code", "upload_workdir: true")), "found"
        )
        self.assertTrue((self.directory / "code/marker").exists())

    def test_grace_period_and_durations(self) -> None:
        script = "echo $TROUPE_NOTICE_MS"
        for value, milliseconds in {
            "1h30m": "5400000",
            "01:30:00": "5400000",
            "90": "90000",
            "1.001s": "1001",
        }.items():
            with self.subTest(value):
                self.assertEqual(self.output(self.with_flags(script, "--grace-period", value)), milliseconds)
                self.assertEqual(self.output(self.with_keys(script, f"grace_period: {value}")), milliseconds)
        self.assertEqual(
            self.output(["--grace-period", "2s", *self.with_keys(script, "grace_period: 1s")]), "2000"
        )

    def test_estimate(self) -> None:
        """While a large job waits for the first one, only jobs that are shorter than the estimate are backfilled."""
        for first in (
            self.with_flags("sleep 1000", "--cpus", "3", "--estimate", "1h30m"),
            self.with_keys("sleep 1000", "cpus: 3", "estimate: 01:30:00"),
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
        self.assertEqual(self.output(self.with_flags("sleep 1; echo done", "--estimate", "1ms")), "done")

    def test_sizes(self) -> None:
        script = "echo $TROUPE_GANG_PLACES"
        for value, size in {"8gb": 8 * 10**9, "8GB": 8 * 10**9, "8Gi": 8 << 30, "8GiB": 8 << 30}.items():
            for arguments in (
                self.with_flags(script, "--memory", value),
                self.with_keys(script, f"memory: {value}"),
            ):
                self.assertRegex(self.output(arguments), rf" memory {size * RESOURCE_UNITS}\b", arguments)

    def test_memory_without_a_unit_is_an_error(self) -> None:
        self.assertIn("2000MiB", self.troupe("job", "submit", "--memory", "2000", "--", "true", status=2))
        self.assertIn(
            "2000MiB", self.troupe("job", "submit", *self.with_keys("true", "memory: 2000"), status=1)
        )


class Flags(Commands):
    def test_an_option_takes_one_value(self) -> None:
        message = self.troupe("node", "--grace-period", "1", "--grace-period", "2", status=2)
        self.assertIn('--grace-period takes one value, got "1", "2"', message)

    def test_metadata(self) -> None:
        self.write("echo/model.py", "def handle(model, request): return 'here'")
        pushed = json.loads(self.troupe("model", "push", "echo", "echo", "--metadata", "data=v1", "--json"))
        self.assertEqual(pushed["facts"]["data"], "v1")
        self.assertIn(
            "--metadata requires --push", self.troupe("sweep", "best", "--metadata", "a=b", status=2)
        )

    def test_the_grace_period_of_a_simulation(self) -> None:
        cluster = self.write("cluster.yaml", "nodes: [{count: 1, gpus: 8}]\n")
        trace = self.write("trace.csv", "job_id,num_gpu,submit_time,duration\n1,8,0,3600\n2,8,60,10\n")
        for flag, value in (
            ("--grace-period", "90"),
            ("--grace-period", "1m30s"),
            ("--grace-period", "01:30"),
        ):
            result = json.loads(
                self.troupe(
                    "simulate",
                    "--cluster",
                    cluster,
                    "--trace",
                    trace,
                    "--policy",
                    "shortest",
                    "--json",
                    flag,
                    value,
                )
            )
            self.assertEqual(result["jobs"][1]["start_time"], 150, value)

    def test_head_timeout(self) -> None:
        head = self.start_head("--grace", "1h30m")
        nodes = [self.start_node("--head-timeout", "1s"), self.start_node("--head-timeout", "1")]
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
    def refusal(self, settings: str) -> str:
        return self.troupe(
            "head",
            "--autoscale",
            self.write("fleet.yaml", f"types:\n  a: {{cpus: 1, {settings}}}\n"),
            status=1,
        )

    def test_the_bounds_and_the_idle_timeout_apply(self) -> None:
        settings = "provider: local, cpus: 1, memory: 8gb, min: 1, max: 2, options: [--object-memory, 0]"
        fleet = self.write("fleet.yaml", f"idle_timeout: 1\ntypes:\n  a: {{{settings}}}\n")
        head = self.start_head("--autoscale", fleet)
        (found,) = json.loads(self.troupe("status", "--json"))["autoscaler"]["types"]
        self.assertEqual((found["least"], found["most"], found["resources"]["memory"]), (1, 2, 8 * 10**9))
        self.submit("--wait", "--nodes", "2", "--", "true")
        wait_until(
            lambda: sum(node["alive"] for node in self.listed("nodes")) == 1
        )  # The default is 5 minutes.
        self.troupe("down")
        head.wait(TIMEOUT_SECONDS)

    def test_keys_are_validated(self) -> None:
        self.assertIn("startup_timeout must be a duration > 0", self.refusal("max: 1, startup_timeout: 0"))
        too_short = "max: 1, provider: slurm, time: 01:30:00, grace_period: 1h30m"
        self.assertIn("grace period of 5400s", self.refusal(too_short))
        self.assertIn("unknown key grace_period", self.refusal("max: 1, provider: local, grace_period: 1m"))


class OtherCluster(Commands):
    """The current cluster has no node, and no command may connect to it."""

    def setUp(self) -> None:
        super().setUp()
        self.env["PATH"] = self.env["PATH"].replace(
            ":", ":/usr/bin:", 1
        )  # Models run on the system's Python.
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
        self.assertEqual(
            json.loads(self.troupe("serve", "status", "--json", *self.other))["versions"][0]["version"], 1
        )
        self.troupe("serve", "delete", "echo", *self.other)
        self.troupe("serve", "stop", *self.other)


if __name__ == "__main__":
    unittest.main()
