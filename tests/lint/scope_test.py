"""The plugin of tools/lint skips system headers, but not the project's headers, templates or uses of macros."""

import re
import runpy
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
FILES = {
    "system/library.h": """\
#define LIBRARY_TEST(name) struct name { void run(); }; void name::run()
inline int* library_null() { return 0; }
namespace library { template <class T> struct Traits; }
""",
    "own.h": "inline int* in_header() { return 0; }\n",
    "own.cpp": """\
#include <library.h>
#include "own.h"
namespace own { int* in_namespace() { return 0; } }
template <class T> double in_template(T value) { return 1.0 + value / 2; }
double instantiated() { return in_template(3); }
LIBRARY_TEST(InMacro) { int* pointer = 0; (void)pointer; }
namespace library { template <> struct Traits<int> { int* specialized() { return 0; } }; }
int analyzed() { int* pointer = nullptr; return *pointer; }
""",
}


class Scope(unittest.TestCase):
    def test_only_system_headers_are_skipped(self):
        plugin = runpy.run_path(str(TOP / "tools/lint"))["build_scope_plugin"]()
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "system").mkdir()
            for name, text in FILES.items():
                Path(directory, name).write_text(text)

            def findings(*options):
                tidy = ["clang-tidy", f"--config-file={TOP}/.clang-tidy", "--header-filter=.*", "--system-headers", *options]
                command = [*tidy, "own.cpp", "--", "-isystem", "system"]
                output = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False).stdout
                return set(re.findall(r"([\w.]+:\d+):\d+: error: ", output))

            own = {"own.h:1", "own.cpp:3", "own.cpp:4", "own.cpp:6", "own.cpp:7", "own.cpp:8"}
            self.assertEqual(findings(), own | {"library.h:2"})
            self.assertEqual(findings(f"--load={plugin}"), own)


if __name__ == "__main__":
    unittest.main()
