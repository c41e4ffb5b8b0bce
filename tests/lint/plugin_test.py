"""The plugin of tools/lint skips only system headers, and finds names that leak between the files of a batch."""

import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from checks.cpp_lint import CLANG_TIDY, build_plugin, foreign_names
from support import TOP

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
BATCH = {
    "shared.h": "int shared(long);\nint outer(int);\nnamespace inner { int both(); }\n",
    "first.cpp": """\
#include "shared.h"
namespace inner {
namespace {
int scale(int) { return 1; }
int outer(int) { return 2; }
struct Size {};
using Count = int;
}
int both() { return scale(0) + outer(0); }
}
int shared(long) { return 0; }
""",
    "second.cpp": """\
namespace inner {
namespace {
int scale(long) { return 3; }
using Count = int;
}
Count correct() { return scale(0L) + shared(0) + both(); }
int better_overload() { return scale(0); }
int hidden_function() { return outer(0); }
Size* foreign_type();
}
""",
    "batch.cpp": '#include "first.cpp"\n#include "second.cpp"\n',
}


def batch_findings(first_line):
    with tempfile.TemporaryDirectory() as directory:
        for name, text in BATCH.items():
            Path(directory, name).write_text(f"{first_line}\n{text}" if name == "batch.cpp" else text)
        return foreign_names(Path(directory, "batch.cpp"), [], Path(directory))


class Plugin(unittest.TestCase):
    def test_names_of_another_file_in_the_batch_are_reported(self):
        for first_line in ("", "int rejected() { return undeclared; }"):
            with self.subTest(first_line):
                found = re.findall(r"([\w.]+:\d+):\d+: error: ", batch_findings(first_line))
                self.assertEqual(found, ["second.cpp:7", "second.cpp:8", "second.cpp:9"])

    def test_batch_that_cannot_be_parsed_is_a_finding(self):
        self.assertIn("did not parse the whole batch", batch_findings('#include "missing.h"'))

    def test_only_system_headers_are_skipped(self):
        plugin = build_plugin()
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "system").mkdir()
            for name, text in FILES.items():
                Path(directory, name).write_text(text)

            def findings(*options):
                tidy = [
                    CLANG_TIDY,
                    f"--config-file={TOP}/.clang-tidy",
                    "--header-filter=.*",
                    "--system-headers",
                    *options,
                ]
                command = [*tidy, "own.cpp", "--", "-isystem", "system"]
                output = subprocess.run(
                    command, cwd=directory, capture_output=True, text=True, check=False
                ).stdout
                return set(re.findall(r"([\w.]+:\d+):\d+: error: ", output))

            own = {"own.h:1", "own.cpp:3", "own.cpp:4", "own.cpp:6", "own.cpp:7", "own.cpp:8"}
            self.assertEqual(findings(), own | {"library.h:2"})
            self.assertEqual(findings(f"--load={plugin}"), own)


if __name__ == "__main__":
    unittest.main()
