"""The wheels and the C++ archive work for an unprivileged user on glibc 2.28, and in one cluster with this build.

TROUPE_TEST_PACKAGES names the output of tools/package. Without it, the test builds the packages. Needs root, micromamba, mamba or
conda, and PyPI."""

import json
import lzma
import os
import re
import shutil
import tempfile
import unittest
import urllib.request
import zipfile
from pathlib import Path

from support import TOP, python_command, skip_script
from support.cluster import ClusterCase
from support.processes import run
from support.waiting import wait_until

from bare_root import HOME, BareRoot, conda_environment

# NumPy comes first, and with it the system's C++ library.
ACTOR = """
import numpy, troupe

@troupe.remote(max_restarts=1)
class Adder:
    def add(self, values, text):
        if not text:
            raise ValueError("no text")
        return int(values.sum()), text

adder = Adder.remote()
print(*adder.add.remote(numpy.ones(100_000), "größe").get())
try:
    adder.add.remote(numpy.ones(1), "").get()
except ValueError:
    print("raised")
"""
GROUP = """
import troupe

@troupe.remote(cpus=0)
class Rank:
    def join(self, group):
        group.join()

ranks = [Rank.remote(), Rank.remote()]
group = troupe.make_group(ranks)
troupe.get([rank.join.remote(group) for rank in ranks])
print("joined")
"""
CALLER = "import sys, troupe; print(troupe.find(sys.argv[1]).add.remote('troupe').get())"
REQUEST = {"inputs": [{"name": "input", "datatype": "FP32", "shape": [1, 2], "data": [2, 3]}]}
packages = Path()


def setUpModule():
    global packages
    if "TROUPE_TEST_PACKAGES" in os.environ:
        packages = Path(os.environ["TROUPE_TEST_PACKAGES"]).resolve()
        return
    packages = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    run(TOP / "tools/package", "--output", packages, "portable", timeout=4800)


def write_files_of(page, directory):
    for name, text in re.findall(
        r"<!-- file: (\S+) -->\n+```\w*\n(.*?)```", (TOP / "docs/start" / page).read_text(), re.DOTALL
    ):
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def write_first_actor(directory):
    """The page's program is `app`. `named NAME [NODE]` is the same, but leaves its actor running."""
    write_files_of("actors.md", directory)
    options = (
        "(argc > 2 ? troupe::ActorOptions().node(argv[2]) : troupe::ActorOptions()).name(argv[1]).detached()"
    )
    (directory / "named.cpp").write_text(
        (directory / "main.cpp").read_text().replace("troupe::ActorOptions()", options)
    )
    with (directory / "CMakeLists.txt").open("a") as file:
        file.write(
            "add_executable(named named.cpp)\ntarget_link_libraries(named PRIVATE troupe::troupe)\ninstall(TARGETS app)\n"
        )


def python_environment(version):
    return conda_environment(f"python-{version}", f"python={version}", "pip")


class PortableCase(ClusterCase):
    timeout = 600

    def unpack_archive(self, directory):
        (archive,) = packages.glob("troupe-*.tar.gz")
        directory.mkdir(parents=True)
        run("tar", "-xf", archive, "--strip-components=1", "-C", directory)
        return directory

    def download(self, environment, directory):
        """Puts Troupe's wheels and their dependencies for glibc 2.28 into the directory."""
        platforms = [f"--platform=manylinux{name}_x86_64" for name in ("_2_28", "_2_27", "2014")]
        run(
            environment / "bin/python3",
            "-m",
            "pip",
            "download",
            "--only-binary=:all:",
            *platforms,
            "--dest",
            directory,
            "numpy",
            "cloudpickle",
        )
        for wheel in packages.glob("*.whl"):
            shutil.copy(wheel, directory)


class InBareRoot(PortableCase):
    def setUp(self):
        super().setUp()
        self.root = BareRoot(self.directory / "root")
        self.home = self.root.path(HOME)
        self.env = {"HOME": HOME, "PYTHONUTF8": "1"}

    def start(self, *command, **settings):
        return super().start(*self.root.command(*command), **settings)

    def install(self, version, requirement="troupe-cluster"):
        environment = python_environment(version)
        self.root.add_for_user(environment, f"{HOME}/python")
        self.download(environment, self.root.path("wheels"))
        self.env["PATH"] = f"{HOME}/python/bin"
        self.pip_install(requirement)
        self.call("troupe", "run", "--local", "troupe", "status")
        # NumPy needs the libraries that manylinux guarantees. These are the oldest that it allows.
        old = conda_environment("libstdcxx-8", "libstdcxx-ng=8", "libgcc-ng=8")
        for name in ("libstdc++.so.6", "libgcc_s.so.1"):
            shutil.copy(old / "lib" / name, self.root.path("lib64"))
            (self.home / "python/lib" / name).unlink(missing_ok=True)

    def pip_install(self, requirement):
        self.call("python3", "-m", "pip", "install", "--no-index", "--find-links", "/wheels", requirement)

    def check_model(self, deployed):
        address = json.loads(deployed.splitlines()[-1])["address"]
        with urllib.request.urlopen(f"{address}/infer", json.dumps(REQUEST).encode(), 60) as response:
            self.assertEqual(json.load(response)["outputs"][0]["data"], [7])

    def check_the_first_steps(self, name):
        self.assertRegex(
            self.call("python3", "-c", ACTOR), "starting a local cluster.*\n100000 größe\nraised\n$"
        )
        head, node = self.start_head(), self.start_node()
        self.assertIn(
            "100000 größe", self.call("troupe", "job", "submit", "--wait", "--", "python3", "-c", ACTOR)
        )
        self.call("troupe", "sweep", "run", "sweep.yaml", "--out", name)
        self.assertRegex(self.call("troupe", "sweep", "best", name), r"(?s)lr.*momentum")
        self.call("troupe", "model", "push", name, "mymodel")
        self.check_model(self.call("troupe", "serve", "deploy", name, "--port", "0", "--json"))
        self.call("troupe", "down")
        self.finish(head)
        self.finish(node)
        shutil.rmtree(self.home / ".troupe")

    def check_python(self, version):
        self.install(version)
        for page in ("sweeps.md", "serving.md"):
            write_files_of(page, self.home)
        self.check_the_first_steps("installed")
        moved = "/opt/moved [here]"
        self.root.path("opt").mkdir()
        (self.home / "python").rename(self.root.path(moved))
        self.root.mount_read_only(self.root.path(moved), moved)
        self.env["PATH"] = f"{moved}/bin"
        self.assertIn("Read-only", self.call("python3", "-c", f"open('{moved}/file', 'w')", status=1))
        self.check_the_first_steps("moved")

    def test_the_oldest_python(self):
        self.check_python("3.10")

    def test_the_newest_python(self):
        self.check_python("3.14")

    def test_the_optional_and_the_dynamically_loaded_parts(self):
        self.install("3.11")
        self.start_head()
        self.start_node()
        self.assertIn("joined", self.call("python3", "-c", GROUP))

        (self.home / "in.jsonl.xz").write_bytes(lzma.compress(b'{"text": "unpacked"}\n'))
        (self.home / "data.yaml").write_text("input: in.jsonl.xz\noutput: {directory: out, format: jsonl}\n")
        self.call("troupe", "data", "prepare", "data.yaml")
        self.assertEqual(json.loads(next(self.home.glob("out/**/*.jsonl")).read_text()), {"text": "unpacked"})

        link = re.search(r"(http://[^/\s]+)\S*", self.call("troupe", "dashboard"))
        browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        browser.open(link[0], timeout=60).close()
        with browser.open(f"{link[1]}/chart.min.js", timeout=60) as response:
            self.assertIn(b"Chart", response.read())

        (self.home / "requirements.txt").write_text("--no-index\ntroupe\n")
        self.assertIn(
            "100000",
            self.call(
                "troupe", "job", "submit", "--wait", "--pip", "requirements.txt", "--", "python3", "-c", ACTOR
            ),
        )

        write_files_of("serving.md", self.home)
        self.call("troupe", "model", "push", "demo", "mymodel")
        deploy = ("troupe", "serve", "deploy", "demo", "--port", "0", "--grpc-port", "0")
        self.assertIn("troupe-cluster[grpc]", self.call(*deploy, status=1))
        self.pip_install("troupe-cluster[grpc]")
        self.assertIn("gRPC", self.call(*deploy))

    def test_the_command_of_another_installation_deploys_a_model(self):
        self.install("3.14")
        self.start_head()
        self.start_node()
        # Only processes that start from now on see the archive.
        self.root.mount_read_only(self.unpack_archive(self.directory / "archive"), "/opt/troupe")
        write_files_of("serving.md", self.home)
        self.call("/opt/troupe/bin/troupe", "model", "push", "demo", "mymodel")
        self.check_model(
            self.call("/opt/troupe/bin/troupe", "serve", "deploy", "demo", "--port", "0", "--json")
        )

    def test_the_archive_with_only_a_compiler(self):
        self.install("3.14")
        compiler = conda_environment(
            "compiler-16", "gxx=16", "sysroot_linux-64=2.28", "cmake", "ninja", "bash"
        )
        self.root.mount_read_only(compiler, compiler)
        self.root.path("bin").mkdir()
        self.root.path("bin/sh").symlink_to(compiler / "bin/bash")
        self.unpack_archive(self.root.path("opt/troupe"))
        self.env["PATH"] = f"/opt/troupe/bin:{self.env['PATH']}:{compiler}/bin"
        write_first_actor(self.home)
        self.call("cmake", "-B", "build", "-G", "Ninja")
        self.call("cmake", "--build", "build")
        self.call("cmake", "--install", "build", "--prefix", "installed")
        self.assertIn("101 102\n", self.call("troupe", "run", "--nodes", "2", "installed/bin/app"))
        self.start_head()
        self.start_node()
        self.call("build/named", "tally")
        self.assertEqual(self.call("python3", "-c", CALLER, "tally"), "103\n")


class OnThisSystem(PortableCase):
    def test_the_wheel_the_archive_and_this_build_form_one_cluster(self):
        archive = self.unpack_archive(self.directory / "archive")
        self.call(python_environment("3.14") / "bin/python3", "-m", "venv", "venv")
        self.call(
            "venv/bin/pip", "install", "--find-links", packages, *packages.glob("troupe_cluster-*abi3*.whl")
        )
        write_first_actor(self.work)
        # Every public header and library must be usable too.
        headers = [
            path.name for path in archive.glob("include/troupe/troupe/*.h") if "torch" not in path.name
        ]
        (self.work / "rest.cpp").write_text(
            "".join(f"#include <troupe/{name}>\n" for name in headers) + "int main() {}\n"
        )
        with (self.work / "CMakeLists.txt").open("a") as file:
            libraries = [
                f"troupe::{name}"
                for name in ("data", "finetune", "jobs", "serve", "sweep", "train", "workflow")
            ]
            files = ",".join(f"$<TARGET_FILE:{name}>" for name in libraries)
            file.write(
                f"add_executable(rest rest.cpp)\ntarget_link_libraries(rest PRIVATE {' '.join(libraries)})\n"
            )
            file.write(f"target_link_options(rest PRIVATE -Wl,--whole-archive,{files},--no-whole-archive)\n")
        self.call("cmake", "-B", "build", f"-DCMAKE_PREFIX_PATH={archive}")
        self.call("cmake", "--build", "build", "-j2")
        self.call("build/rest")

        directories = {
            "built": Path(shutil.which("troupe")).parent,
            "archive": archive / "bin",
            "wheel": self.work / "venv/bin",
        }
        paths = {name: f"{directory}:{self.env['PATH']}" for name, directory in directories.items()}
        for head in ("built", "wheel"):
            with self.subTest(head=head):
                self.env["TROUPE_HOME"] = str(self.directory / head)
                processes = [
                    self.start_head(PATH=paths[head]),
                    *(self.start_node("--name", name, PATH=path) for name, path in paths.items()),
                ]
                self.assertEqual(self.call("hello"), "42\n")
                for node in paths:
                    self.assertIn("101 102\n", self.call("build/named", f"on_{node}", node))
                    self.assertEqual(self.call("venv/bin/python", "-c", CALLER, f"on_{node}"), "103\n")
                self.assertIn("100000", self.call("venv/bin/python", "-c", ACTOR))
                self.call("troupe", "down")
                for process in processes:
                    self.finish(process)

    def test_the_server_opens_the_state_of_every_release(self):
        server = self.unpack_archive(self.directory / "archive") / "lib/troupe/valkey-server"
        self.call(*python_command(TOP / "tests/compatibility/stored_test.py"), TROUPE_TEST_VALKEY=str(server))

    def store_command(self, *words):
        directory = self.directory / "home/head/redis"
        password = re.search(r"requirepass (\S+)", (directory / "redis.conf").read_text())[1]
        return self.call(
            self.redis_8 / "bin/redis-cli",
            "--no-auth-warning",
            "-s",
            directory / "redis.sock",
            "-a",
            password,
            *words,
        )

    def test_the_state_moves_between_redis_and_valkey(self):
        self.redis_8 = conda_environment("redis-8", "redis-server=8")
        self.env["PATH"] = f"{self.unpack_archive(self.directory / 'archive')}/bin:{self.env['PATH']}"
        newer, installed = (
            {"TROUPE_REDIS_SERVER": str(path)}
            for path in (self.redis_8 / "bin/redis-server", shutil.which("redis-server"))
        )
        for count, server in enumerate((newer, {}, installed, {}, newer), 1):
            head = self.start_head(**server)
            self.assertTrue(server or "valkey_version" in self.store_command("info", "server"))
            self.call("troupe", "job", "submit", "--", "true")
            self.assertEqual(len(self.call("troupe", "job", "list", "--json").splitlines()), count)
            self.store_command("bgrewriteaof")  # The server does this by itself when the log has grown.
            wait_until(
                lambda: re.search(
                    r"(?s)aof_rewrite_in_progress:0.*aof_rewrites:[1-9]",
                    self.store_command("info", "persistence"),
                )
            )
            self.stop_head(head)

        with next(self.directory.glob("home/head/redis/*/*.incr.aof")).open("ab") as file:
            file.write(b"*1\r\nrubbish\r\n" * 10)
        advice = re.search("`([^`]*-check-aof [^`]*)`", self.call("troupe", "head", status=1))[1]
        self.call("sh", "-c", f"echo y | {advice}")
        self.start_head()

    def test_the_checksums_the_notices_and_the_image(self):
        self.call("sha256sum", "--check", "SHA256SUMS", cwd=packages)
        (wheel,) = packages.glob("troupe_cluster-*abi3*.whl")
        with zipfile.ZipFile(wheel) as archive:
            notices = archive.read(
                next(name for name in archive.namelist() if name.endswith("NOTICES.txt"))
            ).decode()
        for name in ("valkey-server", "libarchive", "elfutils", "capnproto", "chart.js", "nanobind"):
            self.assertRegex(notices, f"(?m)^{name}")
        self.call(TOP / "tools/kubernetes/context", "image", packages)
        self.assertTrue((self.work / "image/wheels" / wheel.name).exists())


if __name__ == "__main__":
    if os.geteuid() != 0:
        skip_script("a root file system of its own needs root")
    if run("bash", "-c", ". tools/lib/setup.sh && find_conda", cwd=TOP, status=None).returncode != 0:
        skip_script("the portable packages need micromamba, mamba or conda")
    unittest.main()
