"""A cluster whose users have Unix accounts.

The accounts exist in a private mount namespace, which has its own /etc/passwd and /etc/group.
"""

import os
import shlex
import subprocess
import unittest
from pathlib import Path

from support.namespaces import is_in_namespace

from multi_user_case import UIDS, MultiUserCase

SHARED_GROUP = 61400


@unittest.skipUnless(is_in_namespace("mount"), "requires root and a mount namespace")
class AccountsCase(MultiUserCase):
    variables: tuple[str, ...] = ()  # Those that users have besides.

    def setUp(self):
        super().setUp()
        self.homes = {user: self.directory / user for user in UIDS}
        self.extend(
            "/etc/passwd", [f"{user}:x:{uid}:{uid}::{self.homes[user]}:/bin/sh" for user, uid in UIDS.items()]
        )
        self.extend(
            "/etc/group", [f"{user}:x:{uid}:" for user, uid in UIDS.items()] + [f"lab:x:{SHARED_GROUP}:alice"]
        )
        self.troupe = self.public_program("troupe")
        self.start_cluster()
        for user, uid in UIDS.items():
            self.add_user(user, "--account", user)
            self.homes[user].mkdir(0o700)
            os.chown(self.homes[user], uid, uid)
            self.shell(user, f"umask 77; mkdir .troupe; echo {self.tokens[user]} > .troupe/token")

    def extend(self, path, lines):
        copy = self.directory / Path(path).name
        copy.write_text("\n".join(lines) + "\n" + Path(path).read_text())
        copy.chmod(0o644)
        subprocess.run(["mount", "--bind", copy, path], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", path], check=True)

    def shell(self, user, script, status=0):
        """Runs a script as if the user had logged in."""
        variables = [
            f"HOME={self.homes[user]}",
            f"PATH={self.troupe.parent}:/usr/bin:/bin",
            f"TROUPE_HEAD={self.head.address}",
        ]
        variables += [f"{name}={value}" for name, value in self.env.items() if name.endswith("SAN_OPTIONS")]
        become = ["setpriv", "--reuid", user, "--regid", user, "--init-groups"]
        return self.call(
            *become, "env", "-i", *variables, *self.variables, "sh", "-c", f"cd && {script}", status=status
        )

    def in_job(self, user, script, options="", status=0):
        return self.shell(user, f"troupe job submit --wait {options} -- sh -c {shlex.quote(script)}", status)
