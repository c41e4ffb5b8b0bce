"""Checkpoints in an S3 bucket, and the access to S3."""

import contextlib
import itertools
import json
import shutil
import signal
import subprocess
import tempfile
import threading
import unittest
import urllib.parse
from pathlib import Path

from support.packages import require_packages
from support.processes import troupe
from support.sanitizers import SLOWDOWN
from support.waiting import wait_until

require_packages("moto[s3]", "flask", "flask-cors")
from support.s3_credential_server import CredentialServer  # noqa: E402
from support.s3_server import KEY, REGION, SECRET, Request, Response, Store, error, isolated_environment  # noqa: E402


class Bucket(unittest.TestCase):
    def setUp(self) -> None:
        self.store = Store()
        self.addCleanup(self.store.close)
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.environment = isolated_environment(self.directory) | self.store.variables()

    def digits(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["digits", *arguments],
            env=self.environment | variables,
            capture_output=True,
            text=True,
            check=False,
            timeout=200,
        )

    def start_digits(self, *arguments: str) -> subprocess.Popen[str]:
        program = subprocess.Popen(
            ["digits", *arguments],
            env=self.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(program.communicate)
        self.addCleanup(program.kill)
        return program

    def checkpoints(self, run: str) -> int:
        return sum(f"{run}/names/steps/" in name for name in self.store.objects())

    def test_a_killed_training_resumes(self) -> None:
        alone, again = str(self.directory / "alone"), str(self.directory / "again")
        self.assertEqual(self.digits("--steps", "600", "--save", alone).returncode, 0)
        program = self.start_digits("--steps", "600", "--checkpoint", "s3://runs/a b+c=d/1")
        wait_until(lambda: self.checkpoints("1") > 0, self.store.refused)
        program.send_signal(signal.SIGKILL)
        self.assertEqual(program.wait(), -signal.SIGKILL, "the training finished before it was killed")
        done = self.digits("--steps", "600", "--checkpoint", "s3://runs/a b+c=d/1", "--save", again)
        self.assertIn("digits: ok", done.stdout, done.stderr + str(self.store.refused))
        self.assertEqual(Path(again).read_bytes(), Path(alone).read_bytes())
        self.assertLessEqual(self.checkpoints("1"), 3)
        self.assertEqual(self.store.refused, [])

    def test_ranks_train_while_a_checkpoint_is_uploaded_and_deleted_in_parallel(self) -> None:
        held = {"PUT": 0, "DELETE": 0}
        most, trained = dict(held), dict.fromkeys(held, False)
        lock = threading.Lock()

        def step() -> int:
            return len((self.directory / "steps").read_bytes())

        def hold(request: Request) -> None:
            """Holds the first requests for chunks until there are several at once and the training has advanced."""
            method = request.method
            if (
                method not in held
                or "/files/" not in request.target
                or int(request.headers.get("content-length", 0)) in range(1, 50_000)
            ):
                return
            with lock:
                held[method] += 1
                most[method] = max(most[method], held[method])
            begin = step()
            with contextlib.suppress(AssertionError):
                wait_until(
                    lambda: trained[method] or (most[method] >= 4 and step() > begin + 100 / SLOWDOWN),
                    timeout=25,
                )
                trained[method] = True
            with lock:
                held[method] -= 1

        self.store.intercept = hold
        (self.directory / "steps").touch()
        options = "ranks=1 dir=s3://runs/slow size=4000000 noisy steps=1000000 until_stop"
        program = subprocess.Popen(
            ["health_probe", "train", options],
            env=self.environment,
            cwd=self.directory,
            stdout=subprocess.DEVNULL,
        )
        self.addCleanup(program.kill)
        wait_until(lambda: all(trained.values()) or program.poll() is not None, lambda: str((most, trained)))
        (self.directory / "stop").touch()
        self.assertEqual((program.wait(200 * SLOWDOWN), self.store.refused), (0, []))

    def test_dot_segments_are_part_of_the_key(self) -> None:
        earlier = set(self.store.objects())
        for steps in ("20", "40"):
            done = self.digits("--steps", steps, "--checkpoint", "s3://runs/a/../b/./c")
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertGreater(self.checkpoints("a/../b/./c"), 0)
        self.assertEqual(
            [name for name in set(self.store.objects()) - earlier if not name.startswith("a/../b/./c/")], []
        )
        self.assertEqual(self.store.refused, [])

    def test_a_resumed_training_checks_at_once_that_it_can_write(self) -> None:
        self.assertEqual(self.digits("--steps", "20", "--checkpoint", "s3://runs/x").returncode, 0)
        denied: list[Request] = []

        def deny_writes(request: Request) -> Response | None:
            if request.method != "PUT":
                return None
            denied.append(request)
            return error(403, "AccessDenied")

        self.store.intercept = deny_writes
        done = self.digits("--steps", "200000", "--checkpoint", "s3://runs/x")
        self.assertIn("AccessDenied", done.stderr)
        self.assertNotIn("cannot write the checkpoint for step", done.stderr)
        self.assertEqual(len(denied), 1)

    def test_two_programs_do_not_mix(self) -> None:
        first = self.start_digits("--steps", "200000", "--checkpoint", "s3://runs/x")
        wait_until(lambda: self.checkpoints("x") > 0, self.store.refused)
        both = [first, self.start_digits("--steps", "200000", "--checkpoint", "s3://runs/x")]
        # The program that commits second fails.
        wait_until(lambda: any(one.poll() is not None for one in both), timeout=200)
        ended = next(one for one in both if one.poll() is not None)
        self.assertIn("another program is training in s3://runs/x", ended.communicate(timeout=200)[0])

    def test_names_survive_lost_responses_and_foreign_keys(self) -> None:
        def bind() -> str:
            arguments = ["trainee", "bind=s3://runs/names"]
            return subprocess.run(
                arguments, env=self.environment, capture_output=True, text=True, check=False, timeout=200
            ).stdout

        self.store.send("PUT", "/runs/names/names/some/100%25sure", b"foreign", {})
        self.store.loses_responses = True
        self.assertEqual(bind().splitlines(), ["some/100%sure", "some/name"])
        self.assertIn("modified concurrently", bind())

    def test_errors_name_their_cause(self) -> None:
        self.assertIn(
            "AWS_ACCESS_KEY_ID", self.digits("--checkpoint", "s3://runs/x", AWS_ACCESS_KEY_ID="").stderr
        )
        self.assertIn("bucket none not found", self.digits("--checkpoint", "s3://none/x").stderr)
        self.assertIn(
            "the signature is wrong",
            self.digits("--checkpoint", "s3://runs/x", AWS_SECRET_ACCESS_KEY="no").stderr,
        )
        listed = troupe("checkpoint", "list", "s3://runs/mistyped", status=1, env=self.environment)
        self.assertIn("s3://runs/mistyped contains no checkpoint", listed.stderr)


class Access(unittest.TestCase):
    """Credentials, addresses, retries and listings. Every endpoint, even an unused one, is a mock on loopback."""

    numbers = itertools.count()

    @classmethod
    def setUpClass(cls) -> None:
        cls.store = Store()
        cls.addClassCleanup(cls.store.close)

    def setUp(self) -> None:
        self.store.requests.clear()
        self.store.intercept = lambda _: None
        self.sources = CredentialServer()
        self.addCleanup(self.sources.close)
        self.home = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.home)
        self.keys = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
        self.environment = isolated_environment(self.home) | {
            "AWS_REGION": REGION,
            "AWS_ENDPOINT_URL": self.store.variables()["AWS_ENDPOINT_URL"],
            "AWS_ENDPOINT_URL_STS": self.sources.url,
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.sources.url,
        }

    def write(self, name: str, text: str) -> str:
        path = self.home / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text.encode())
        return str(path)

    def run_program(self, *arguments: str, **variables: str) -> str:
        done = subprocess.run(
            arguments,
            env=self.environment | variables,
            capture_output=True,
            text=True,
            check=False,
            timeout=200,
        )
        output = done.stdout + done.stderr
        self.assertNotIn(SECRET, output)
        return output

    def bind(self, **variables: str) -> str:
        """Writes a blob and a name under a new prefix, and returns the list of names or the error."""
        return self.run_program("trainee", f"bind=s3://runs/access{next(self.numbers)}", **variables)

    def assert_binds(self, **variables: str) -> None:
        self.assertEqual(self.bind(**variables), "some/name\n")

    def keys_used(self) -> list[str]:
        return [key for key, _ in itertools.groupby(request.scope()[0] for request in self.store.requests)]

    def expire(self, key: str, method: str, rotated: dict[str, str] | None = None) -> None:
        """Rejects the key in requests with this method, and then rewrites the files in `rotated`."""

        def intercept(request: Request) -> Response | None:
            if request.scope()[0] != key or request.method != method:
                return None
            for name, text in (rotated or {}).items():
                self.write(name, text)
            return error(400, "ExpiredToken", "The provided token has expired.")

        self.store.intercept = intercept

    def test_a_profile_is_read_again_when_its_token_expires(self) -> None:
        def profile(key: str) -> str:
            return f"\ufeff[work]\r\naws_access_key_id = {key}\r\naws_secret_access_key = {SECRET}\r\naws_session_token = t0ken\r\n"

        self.write(".aws/credentials", profile("old"))
        config = self.write("elsewhere", f"[profile work]\nregion = {REGION}\n")
        self.expire("old", "HEAD", {".aws/credentials": profile("new")})  # This response has no error code.
        self.assert_binds(AWS_PROFILE="work", AWS_CONFIG_FILE=config, AWS_REGION="")
        self.assertEqual(self.keys_used(), ["old", "new"])
        self.assertEqual(
            {request.headers["x-amz-security-token"] for request in self.store.requests}, {"t0ken"}
        )

    def test_an_expired_token_in_the_environment_is_reported(self) -> None:
        self.expire(KEY, "GET")
        self.assertRegex(self.bind(**self.keys), "ExpiredToken.*came from AWS_ACCESS_KEY_ID")
        self.assertEqual(len(self.store.requests), 1)

    def test_environment_keys_work_without_the_named_profile(self) -> None:
        output = self.bind(AWS_PROFILE="absent", **self.keys)
        self.assertIn("some/name", output)
        self.assertIn('got "absent"', output)
        self.assertRegex(self.bind(AWS_PROFILE="absent"), 'failed: .*AWS_PROFILE must be .* got "absent"')

    def test_a_credential_process_runs_again_when_its_token_expires(self) -> None:
        def output(key: str) -> str:
            return json.dumps(
                {
                    "Version": 1,
                    "AccessKeyId": key,
                    "SecretAccessKey": SECRET,
                    "Expiration": "2100-01-01T00:00:00+00:00",
                }
            )

        keys = self.write("my keys", output("old"))
        self.write(".aws/config", f'[default]\ncredential_process = cat "{keys}"\n')
        self.expire("old", "PUT", {"my keys": output("new")})
        self.assert_binds()
        self.assertEqual(self.keys_used(), ["old", "new"])

    def test_a_failing_credential_process_leaks_nothing(self) -> None:
        self.write(
            ".aws/config",
            f"[default]\ncredential_process = sh -c 'echo {SECRET}; echo {SECRET} >&2; exit 4'\n",
        )
        self.assertIn('credential_process in profile "default" failed: sh exited with status 4', self.bind())

    def test_web_identity_uses_the_rotated_token(self) -> None:
        variables = {
            "AWS_WEB_IDENTITY_TOKEN_FILE": self.write("jwt", "first+/=\n"),
            "AWS_ROLE_ARN": "arn:aws:iam::1:role/train",
        }
        self.expire("sts1", "PUT", {"jwt": "second"})
        self.assert_binds(**variables)
        self.assertEqual(self.keys_used(), ["sts1", "sts2"])
        self.assertEqual(self.sources.proofs, ["first+/=", "second"])
        self.sources.failures = [error(400, "InvalidIdentityToken", "second is invalid")]
        self.assertIn("(InvalidIdentityToken): *** is invalid", self.bind(**variables))

    def test_a_container_role_is_retried_and_uses_the_rotated_token(self) -> None:
        self.sources.failures = [error(500, "InternalError")]
        self.expire("container1", "PUT", {"token": "second"})
        self.assert_binds(
            AWS_CONTAINER_CREDENTIALS_FULL_URI=self.sources.url + "/container",
            AWS_CONTAINER_AUTHORIZATION_TOKEN="ignored",
            AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=self.write("token", "first"),
        )
        self.assertEqual(self.sources.proofs, ["first", "second"])

    def test_all_checkpoints_of_a_process_share_credentials(self) -> None:
        arguments = ["digits", "--steps", "20", "--checkpoint", "s3://runs/shared"]
        self.assertIn(
            "digits: ok",
            self.run_program(*arguments, AWS_CONTAINER_CREDENTIALS_FULL_URI=self.sources.url + "/container"),
        )
        opened = [
            request
            for request in self.store.requests
            if request.method == "GET" and request.target.endswith("/format")
        ]
        self.assertLess(len(self.sources.proofs), len(opened))

    def test_the_instance_role_needs_the_opt_in(self) -> None:
        self.assertIn("TROUPE_S3_INSTANCE_ROLE=1", self.bind())
        self.assertEqual(self.sources.paths, [])
        self.assert_binds(TROUPE_S3_INSTANCE_ROLE="1")
        self.assertEqual(self.keys_used(), ["instance1"])

    def test_virtual_hosted_addresses_are_signed(self) -> None:
        host = f"localhost:{self.store.proxy.server_address[1]}"  # libcurl maps *.localhost to loopback.
        self.write(".aws/config", "[default]\ns3 =\n  addressing_style = virtual\n")
        self.assert_binds(AWS_ENDPOINT_URL=f"http://{host}", **self.keys)
        self.assertEqual({request.headers["host"] for request in self.store.requests}, {f"runs.{host}"})

    def test_the_region_of_the_bucket_is_followed_or_named(self) -> None:
        redirect = (301, {"x-amz-bucket-region": REGION}, b"")
        self.store.intercept = lambda request: redirect if request.scope()[2] != REGION else None
        self.assert_binds(AWS_REGION="", **self.keys)
        self.assertEqual([request.scope()[2] for request in self.store.requests].count("us-east-1"), 1)
        self.store.intercept = lambda _: redirect
        self.assertIn(
            f"in the region {REGION}, not us-east-1; check AWS_REGION", self.bind(AWS_REGION="", **self.keys)
        )

    def test_transient_errors_are_retried_up_to_the_limit(self) -> None:
        failures = [error(400, "RequestTimeout"), error(503, "SlowDown")]
        self.store.intercept = lambda request: (
            failures.pop() if failures and request.method == "PUT" else None
        )
        self.assert_binds(**self.keys)
        self.assertEqual(failures, [])
        self.store.requests.clear()
        self.store.intercept = lambda _: error(500, "InternalError")
        self.assertIn("500 (InternalError)", self.bind(AWS_MAX_ATTEMPTS="2", **self.keys))
        self.assertEqual(len(self.store.requests), 2)

    def test_a_conditional_write_needs_an_etag(self) -> None:
        self.store.intercept = lambda request: (
            (200, {}, b"") if request.target.endswith("/names/some/name") else None
        )
        self.assertIn("the store returned no ETag", self.bind(**self.keys))

    def test_an_empty_page_does_not_end_a_listing(self) -> None:
        def page(truncated: str, rest: str) -> Response:
            return (
                200,
                {},
                f"<ListBucketResult><IsTruncated>{truncated}</IsTruncated>{rest}</ListBucketResult>".encode(),
            )

        def intercept(request: Request) -> Response | None:
            fields = dict(urllib.parse.parse_qsl(request.target.partition("?")[2]))
            if "list-type" not in fields:
                return None
            if fields.get("continuation-token") == "1+/=&":
                return page("false", f"<Contents><Key>{fields['prefix']}name</Key></Contents>")
            return page("true", "<NextContinuationToken>1+/=&amp;</NextContinuationToken>")

        self.store.intercept = intercept
        self.assert_binds(**self.keys)
        self.store.intercept = lambda request: page("true", "") if "list-type" in request.target else None
        self.assertIn("NextContinuationToken is missing", self.bind(**self.keys))


if __name__ == "__main__":
    unittest.main()
