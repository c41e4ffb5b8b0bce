"""A root file system that has only glibc 2.28 and what a test adds, and an unprivileged user in it. Needs root."""

import os
import shlex
import shutil
import sys
from pathlib import Path

from support import TOP
from support.processes import run

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "troupe"
USER = 61234
HOME = "/home/user"
# chroot(1) could only start in /. execvp() imports `warnings`, which is out of reach by then.
_ENTER = f"""
import os, sys, warnings
os.chroot(sys.argv[1])
os.chdir({HOME!r})
os.setgroups([])
os.setgid({USER})
os.setuid({USER})
os.execvp(sys.argv[2], sys.argv[2:])
"""


def conda_environment(name, *packages):
    run(
        "bash",
        "-c",
        '. tools/lib/setup.sh && conda_environment "$@"',
        "test",
        CACHE / name,
        *packages,
        cwd=TOP,
        timeout=1800,
    )
    return CACHE / name


class BareRoot:
    def __init__(self, directory):
        self.directory = directory
        self._mounts = {}
        shutil.copytree(
            CACHE / "toolchain/x86_64-conda-linux-gnu/sysroot/lib64", directory / "lib64", symlinks=True
        )
        for name in ("dev", "etc", "proc", "sys", "tmp", HOME):
            self.path(name).mkdir(parents=True)
        self.path("tmp").chmod(0o1777)
        self.path("etc/passwd").write_text(f"user:x:{USER}:{USER}::{HOME}:/bin/sh\n")
        self.path("etc/hosts").write_text(f"127.0.0.1 localhost {os.uname().nodename}\n")
        os.chown(self.path(HOME), USER, USER)

    def path(self, inside):
        return self.directory / str(inside).lstrip("/")

    def add_for_user(self, source, inside):
        run("cp", "-a", source, self.path(inside))
        run("chown", "-hR", f"{USER}:{USER}", self.path(inside))

    def mount_read_only(self, source, inside):
        self.path(inside).mkdir(parents=True, exist_ok=True)
        self._mounts[inside] = source

    def command(self, *words):
        """Returns the command that runs these words as the user, in its home directory. Its PATH is that of the caller."""
        mount, unshare = shutil.which("mount"), shutil.which("unshare")
        steps = [[mount, "--rbind", f"/{name}", self.path(name)] for name in ("dev", "proc", "sys")]
        steps += [
            [mount, "--bind", "-o", "ro", source, self.path(inside)]
            for inside, source in self._mounts.items()
        ]
        script = " && ".join(shlex.join(map(str, step)) for step in steps)
        return [
            unshare,
            "--mount",
            "/bin/sh",
            "-c",
            f'{script} && exec "$@"',
            "sh",
            sys.executable,
            "-I",
            "-c",
            _ENTER,
            self.directory,
            *words,
        ]
