"""How tools/lib/setup.sh chooses between Debian's packages and conda-forge, with stand-ins for the system's programs."""

import re
import shutil
import unittest
from pathlib import Path

from support import TOP
from support.cluster import ClusterCase

IS_DEBIAN = "ID=debian\n" in Path("/etc/os-release").read_text()


class Dependencies(ClusterCase):
    def setUp(self):
        super().setUp()
        for name in ("lib/setup.sh", "lib/packages", "portable/environment.sh", "portable/environment.lock"):
            (self.work / "tools" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TOP / "tools" / name, self.work / "tools" / name)
        (self.work / "bin").mkdir()
        for name in (
            "basename",
            "bash",
            "cat",
            "dirname",
            "flock",
            "grep",
            "mkdir",
            "mv",
            "nproc",
            "rm",
            "tail",
        ):
            (self.work / "bin" / name).symlink_to(shutil.which(name))
        self.env = {"PATH": str(self.work / "bin"), "HOME": str(self.work)}
        self.program("id", "echo 1000")
        self.program("uname", "echo x86_64")
        self.program("c++", "echo '#define __GNUC__ 16'")
        self.program("cmake", "echo cmake version 4.4.0")

    def program(self, name, script):
        (self.work / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.work / "bin" / name).chmod(0o755)

    def shell(self, script, **settings):
        return self.call("bash", "-c", f". tools/lib/setup.sh; {script}", **settings)

    def choice(self, **settings):
        return self.shell('choose_dependencies packages; echo -n "$dependencies"', **settings)

    def test_installed_packages_are_used_unless_the_build_or_the_user_has_chosen(self):
        self.assertEqual(self.choice(), "conda")
        self.program("dpkg-query", "echo install ok installed")
        self.assertEqual((self.choice(), self.choice(TROUPE_DEPENDENCIES="conda")), ("debian", "conda"))
        self.assertIn("must be debian or conda, got apt", self.choice(TROUPE_DEPENDENCIES="apt", status=1))
        (self.work / "build/release").mkdir(parents=True)
        (self.work / "build/release/CMakeCache.txt").write_text("TROUPE_TOOLCHAIN:PATH=/somewhere\n")
        self.assertEqual((self.choice(), self.choice(TROUPE_DEPENDENCIES="debian")), ("conda", "debian"))

    def test_debian_packages_need_a_recent_compiler_and_cmake(self):
        self.program("dpkg-query", "echo install ok installed")
        for gcc, cmake, expected in (
            (15, "4.4.0", "conda"),
            (16, "3.31.6", "conda"),
            (17, "5.0.0", "debian"),
        ):
            self.program("c++", f"echo '#define __GNUC__ {gcc}'")
            self.program("cmake", f"echo cmake version {cmake}")
            self.assertEqual(self.choice(), expected)
        (self.work / "bin/c++").unlink()
        self.assertIn("needs GCC 16", self.choice(TROUPE_DEPENDENCIES="debian", status=1))
        self.assertRegex(self.shell("install_packages", status=1), "install micromamba.*GCC 16.*CMake 4.4")

    @unittest.skipUnless(IS_DEBIAN, "needs Debian")
    def test_only_a_user_who_may_use_sudo_installs_debian_packages(self):
        for answer, expected in (
            ("sudo: a password is required", "debian"),
            ("Sorry, user u may not run sudo on h.", "conda"),
        ):
            self.program("sudo", f"echo '{answer}' >&2; exit 1")
            self.assertEqual(self.choice(), expected)

    def test_without_conda_the_error_says_what_to_install(self):
        self.assertIn("install micromamba, mamba or conda", self.shell("install_packages", status=1))

    def test_an_environment_is_created_again_only_after_a_failure_or_a_change(self):
        self.program("conda", "echo no such package; exit 1")
        self.assertIn("no such package", self.shell('conda_environment "$cache/one" a=1', status=1))
        self.program("conda", 'mkdir "$4"; cat "$9" >>created')
        for package in ("a=1", "a=1", "a=2"):
            self.shell(f'conda_environment "$cache/one" {package}')
        self.assertEqual((self.work / "created").read_text(), "a=1\na=2\n")

    def test_the_lock_has_every_requested_package(self):
        requested, locked = (
            {
                re.split("[=>]", line)[0]
                for line in (TOP / "tools/portable" / name).read_text().splitlines()
                if line and line[0] != "#"
            }
            for name in ("environment.txt", "environment.lock")
        )
        self.assertLess(requested, locked)


if __name__ == "__main__":
    unittest.main()
