"""Linux namespaces. Several hosts on a bridge are `Namespaces` in tools/lib/chaos/network.py."""

import os
import shlex
import sys

from support import python_command
from support.processes import run


def in_namespace(kind, setup="true", map_root=False):
    """Returns the prefix of a command that runs in a new namespace, such as "mount" or "net", after the shell script `setup`.

    With `map_root`, a user other than root also gets a user namespace, in which it is root."""
    user = ["--map-root-user"] if map_root and os.geteuid() != 0 else []
    return ["unshare", f"--{kind}", *user, "sh", "-c", f'{setup} && exec "$@"', "sh"]


def bind_mount(source, target):
    """Returns a `setup` script."""
    return shlex.join(["mount", "--bind", str(source), str(target)])


def can_create_namespace(kind, map_root=False):
    return run(*in_namespace(kind, map_root=map_root), "true", status=None).returncode == 0


def is_in_namespace(kind):
    return os.environ.get("TEST_NAMESPACE") == kind


def enter_namespace(kind, setup="true"):
    """Runs this script again in a new namespace, if that is permitted."""
    if os.geteuid() == 0 and not is_in_namespace(kind) and can_create_namespace(kind):
        os.execvpe(
            "unshare",
            [*in_namespace(kind, setup), *python_command(*sys.argv)],
            os.environ | {"TEST_NAMESPACE": kind},
        )
