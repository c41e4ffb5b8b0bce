"""Usage: virtual_machine.py BUILD [TEST...]

Boots Debian's kernel and this machine's systemd in QEMU, with cgroups version 2 and the package of BUILD, and runs systemd_test.py
there. The guest has no network. It reads /usr, the sources, the build and the container runtimes from this machine,
and cannot write to them."""

import lzma
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from support import TOP
from support.packages import require_programs
from support.processes import run

TIMEOUT_SECONDS = 3600
RUNTIMES = require_programs("containers").parent
MODULES = ("virtio_pci", "9pnet_virtio", "9p", "overlay")
ETC = ("alternatives", "ld.so.cache", "ld.so.conf", "ld.so.conf.d", "localtime", "login.defs", "os-release")

# The kernel's own root file system cannot be used with mount namespaces, so the root is copied.
INIT = """#!/busybox sh
set -e
for module in /modules/*; do /busybox insmod $module; done
/busybox mkdir /new /usr_of_host
/busybox mount -t tmpfs -o mode=755 tmpfs /new
/busybox cp -a /system/. /new
share() {{ /busybox mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 "$@"; }}
share usr /usr_of_host
/busybox mount -t overlay -o lowerdir=/new/usr:/usr_of_host overlay /new/usr
share top /new{top}
share build /new{build}
share runtimes /new{runtimes}
exec /busybox switch_root /new /lib/systemd/systemd --unit=test.service
"""

SERVICE = """[Unit]
DefaultDependencies=no
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
Type=oneshot
Environment=HOME=/root LANG=C.UTF-8 XDG_CACHE_HOME={cache}
ExecStart=/bin/sh -c {script}
StandardOutput=tty
TTYPath=/dev/ttyS0
"""


def fetch_kernel():
    """Returns the directory of the unpacked package."""
    name = re.search(r"Depends: (linux-image-\S+)", run("apt-cache", "depends", "linux-image-amd64").stdout)[
        1
    ]
    cached = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "troupe", name)
    if not cached.exists():
        cached.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cached.parent) as work:
            run("apt-get", "download", name, cwd=work)
            run("dpkg-deb", "--extract", next(Path(work).glob("*.deb")), Path(work, "kernel"))
            Path(work, "kernel").rename(cached)
    return cached


def add_module(kernel, name, loaded):
    """Adds the bytes of a module after those of its dependencies, unless it is built in."""
    file = next(kernel.rglob(name + ".ko*"), None)
    if file is None or name in loaded:
        return
    code = lzma.decompress(file.read_bytes()) if file.suffix == ".xz" else file.read_bytes()
    for dependency in filter(None, re.search(rb"\0depends=([^\0]*)", code)[1].decode().split(",")):
        add_module(kernel, dependency, loaded)
    loaded[name] = code


def write_root(root, build, tests):
    run("cmake", "--install", build, "--prefix", root.parent / "packages/prefix")
    run(TOP / "tools/debian/make_package", root.parent / "packages/prefix", root.parent / "packages")
    package = next(root.parent.glob("packages/troupe_*.deb"))
    run("dpkg-deb", "--extract", package, root)
    run("dpkg-deb", "--control", package, root / "control")
    shutil.rmtree(root.parent / "packages")
    # The guest shares only /usr, and the libraries of GCC 16 may be elsewhere.
    for library in re.findall(r"=> (/(?!usr/|lib)\S+)", run("ldd", build / "bin/troupe").stdout):
        run("install", "-D", library, root / library[1:])
    for name in (
        "dev",
        "proc",
        "sys",
        "run",
        "root",
        "tmp",
        "var/lib",
        "var/tmp",
        "etc/systemd/system",
        *(one.relative_to("/") for one in (TOP, build, RUNTIMES)),
    ):
        (root / name).mkdir(parents=True, exist_ok=True)
    for name in ("tmp", "var/tmp"):
        (root / name).chmod(0o1777)
    for name in ("bin", "sbin", "lib", "lib64"):
        (root / name).symlink_to(f"usr/{name}")
    run("cp", "-a", *(f"/etc/{name}" for name in ETC), root / "etc")
    script = f"/control/postinst configure && {shlex.join([f'{TOP}/tests/run', '--bin', f'{build}/bin', f'{TOP}/tests/package/systemd_test.py', *tests])}"
    files = {
        "passwd": "root:x:0:0::/root:/bin/sh\n",
        "group": "root:x:0:\n",
        "resolv.conf": "",
        "subuid": "",
        "subgid": "",
        "hostname": "guest\n",
        "hosts": "127.0.0.1 localhost guest\n",
        "machine-id": "1" * 32 + "\n",
        "systemd/system/test.service": SERVICE.format(
            cache=RUNTIMES.parents[1], script=shlex.quote(script + " && echo the tests have passed")
        ),
        "systemd/system/sysinit.target": "[Unit]\nDefaultDependencies=no\n",  # The services of the shared /usr must not start.
    }
    for name, text in files.items():
        (root / "etc" / name).write_text(text)
    for wanted in Path("/usr/lib/systemd/system").glob("*.target.wants/*"):
        mask = root / "etc/systemd/system" / wanted.name
        if (
            not mask.is_symlink()
            and not wanted.name.startswith("systemd-journald")
            and wanted.suffix != ".target"
        ):
            mask.symlink_to("/dev/null")


def main():
    build = Path(sys.argv[1]).resolve()
    kernel = fetch_kernel()
    with tempfile.TemporaryDirectory() as work:
        image = Path(work, "image")
        (image / "modules").mkdir(parents=True)
        write_root(image / "system", build, sys.argv[2:])
        modules = {}
        for name in MODULES:
            add_module(kernel, name, modules)
        for index, code in enumerate(modules.values()):
            (image / f"modules/{index:02}.ko").write_bytes(code)
        shutil.copy("/bin/busybox", image)
        (image / "init").write_text(
            INIT.format(
                top=shlex.quote(str(TOP)), build=shlex.quote(str(build)), runtimes=shlex.quote(str(RUNTIMES))
            )
        )
        (image / "init").chmod(0o755)
        run("sh", "-c", "find . | cpio --quiet --create --format=newc --owner=0:0 >../initrd", cwd=image)
        command = [
            "timeout",
            str(TIMEOUT_SECONDS),
            "qemu-system-x86_64",
            "-accel",
            "tcg",
            "-cpu",
            "Nehalem",
            "-smp",
            "2",
            "-m",
            "3G",
            "-nic",
            "none",
        ]
        command += [
            "-nographic",
            "-no-reboot",
            "-kernel",
            next(kernel.rglob("vmlinuz-*")),
            "-initrd",
            f"{work}/initrd",
        ]
        command += ["-append", "console=ttyS0 quiet panic=-1 mitigations=off systemd.show_status=0"]
        for tag, path in {"usr": "/usr", "top": TOP, "build": build, "runtimes": RUNTIMES}.items():
            command += [
                "-virtfs",
                f"local,path={path},mount_tag={tag},security_model=none,readonly=on,multidevs=remap",
            ]
        has_passed = False
        with subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace"
        ) as guest:
            for line in guest.stdout:
                print(re.sub(r"\x1b(c|\[[\d;?]*\w)", "", line), end="", flush=True)
                has_passed |= line.strip() == "the tests have passed"
    sys.exit(not has_passed)


if __name__ == "__main__":
    main()
