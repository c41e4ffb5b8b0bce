"""A trial gets its own files and parameters."""

import json
import shutil
import sqlite3
import subprocess
import tempfile
import unittest
from pathlib import Path

from support.waiting import wait_until

from sweep_case import SweepCase

# Both trials save before either loads.
RELOAD = """
    import pickle, shutil, subprocess
    value = given["x"]
    def dump(path):
        with open(path, "wb") as file: pickle.dump(value, file)
    if value == 2: wait_for("saved1")
    {save}
    Path(f"saved{{value}}").touch()
    wait_for("saved2")
    print("loss:", pickle.load(open("{path}", "rb")))
"""
SAVES = {
    "model.pkl": 'dump("model.pkl")',
    "renamed.pkl": 'dump("tmp"); os.replace("tmp", "renamed.pkl")',
    "copied.pkl": 'dump("first"); subprocess.run(["/bin/cp", "first", "copied.pkl"], env={}, check=True)',
    "probed.pkl": 'value == 1 or open("probed.pkl", "r+b").close(); pickle.dump(value, open("probed.pkl", "w+b"))',  # HDF5 does this.
    "fresh/model.pkl": 'shutil.rmtree("fresh", ignore_errors=True); os.mkdir("fresh"); dump("fresh/model.pkl")',
    "moved/model.pkl": 'os.mkdir("new"); dump("new/model.pkl"); shutil.rmtree("moved", ignore_errors=True); os.rename("new", "moved")',
}
# Each pair saves a value, and reads it back after the other trial has saved its own.
ROUND_TRIPS = {
    "linked directory": ('Path("alias/a").write_text(value)', 'Path("alias/a").resolve().read_text()'),
    "link to a file": (
        'Path("b").write_text(value); value == "2" or os.symlink("b", "best")',
        'Path("best" if value == "1" else "b").read_text()',
    ),
    "own link": (
        'Path("c" + value).write_text(value); os.system(f"ln -sfn c{value} last")',
        'Path("last").read_text()',
    ),
    "own resolved link": ("pass", 'Path("last").resolve().read_text()'),
    "long path": (
        'os.makedirs(deep, exist_ok=True); Path(deep, "d").write_text(value)',
        'Path(deep, "d").read_text()',
    ),
    "program": ('build("-o", "kernel")', 'subprocess.run(["./kernel"]).returncode'),
    "spawned program": ("pass", 'os.waitpid(os.posix_spawn("./kernel", ["kernel"], {}), 0)[1] >> 8'),
    "library": ('build("-shared", "-fPIC", "-o", "kernel.so")', 'ctypes.CDLL("./kernel.so").main()'),
    "listing": ('os.makedirs(f"runs/step-{value}")', '"".join(name[-1] for name in os.listdir("runs"))'),
    "removed name": (
        'os.makedirs("old/1", exist_ok=True); Path("old/1/e").write_text(value); value == "1" or shutil.rmtree("old/1")',
        '"".join(os.listdir("old")) or 2',
    ),
}
SMALL_STACKS = """
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
static void* save(void* unused) { fclose(fopen("x", "w")); rename("x", "y"); return unused; }
static void handle(int number) { save(NULL); }
int main(void) {
  pthread_attr_t small;
  pthread_t thread;
  pthread_attr_init(&small);
  pthread_attr_setstacksize(&small, 16384);
  pthread_create(&thread, &small, save, NULL);
  pthread_join(thread, NULL);
  char* memory = mmap(NULL, 65536 + 16384, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  mprotect(memory + 65536, 16384, PROT_READ | PROT_WRITE);
  sigaltstack(&(stack_t){.ss_sp = memory + 65536, .ss_size = 16384}, NULL);
  sigaction(SIGUSR1, &(struct sigaction){.sa_handler = handle, .sa_flags = SA_ONSTACK}, NULL);
  raise(SIGUSR1);
  puts("loss: 1");
}
"""
CACHE = """
    if not Path("data/rows").exists():
        Path("data").mkdir()
        Path("data/rows").write_text("1")
    print("loss:", int(Path("data/rows").read_text()) + given["x"])
"""


class Files(SweepCase):
    def test_a_trial_reloads_and_keeps_its_own_model(self):
        for number, (path, save) in enumerate(SAVES.items()):
            with self.subTest(path):
                self.write(RELOAD.format(save=save, path=path), {"x": [1, 2]})
                out = f"out{number}"
                self.assertNotIn("warning", self.run_sweep(out=out))
                self.assertEqual(self.column("value", out), [1, 2])
                kept = [(self.directory / out / f"trials/000{trial}/files" / path) for trial in (1, 2)]
                self.assertEqual(kept[1].read_bytes(), (self.directory / path).read_bytes())
                (self.directory / path).write_text("")
                self.assertEqual([file.read_bytes()[-2] for file in kept], [1, 2])
                self.assertEqual(list((self.directory / out).glob("trials/*/.written")), [])
            for marker in self.directory.glob("saved*"):
                marker.unlink()

    def test_a_trial_gets_its_own_files_however_it_reaches_them(self):
        (self.directory / "real").mkdir()
        (self.directory / "alias").symlink_to("real")
        script = f"""
            import ctypes, shutil, subprocess
            value, deep = str(given["x"]), "/".join(["long" * 50] * 3)
            def build(*options):
                subprocess.run(["cc", "-x", "c", "-", *options], input="int main(void) {{ return %s; }}" % value, text=True, check=True)
            if value == "2": wait_for("saved1")
            for save, _ in {list(ROUND_TRIPS.values())}: exec(save)
            Path("saved" + value).touch()
            wait_for("saved2")
            (files / "model").write_text(json.dumps({{name: str(eval(load)) for name, (_, load) in {ROUND_TRIPS}.items()}}))
            print("loss: 1")
        """
        self.write(script, {"x": [1, 2]})
        self.assertNotIn("warning", self.run_sweep())
        for trial in (1, 2):
            self.assertEqual(json.loads(self.saved(trial)), dict.fromkeys(ROUND_TRIPS, str(trial)))

    def test_trials_lose_nothing_that_they_add_to_a_database_or_under_a_lock(self):
        (self.directory / "count").write_text("0")
        script = """
            import fcntl, sqlite3
            Path(f"began{given['x']}").touch()
            wait_for(f"began{3 - given['x']}")
            for _ in range(60):
                database = sqlite3.connect("rows.db", timeout=60)
                database.executescript("pragma synchronous=off; insert into rows values(1)")
                time.sleep(0.001 * given["x"])
                database.close()
                with open("guard", "w") as guard:
                    fcntl.flock(guard, fcntl.LOCK_EX)
                    count = int(Path("count").read_text())
                    time.sleep(0.001)
                    Path("count").write_text(str(count + 1))
            print("loss: 1")
        """
        database = sqlite3.connect(self.directory / "rows.db")
        database.executescript("pragma journal_mode=wal; create table rows(x)")
        database.close()
        self.write(script, {"x": [1, 2]}, {"shared": ["rows.db", "count"]})
        self.assertNotIn("warning", self.run_sweep())
        database = sqlite3.connect(self.directory / "rows.db")
        self.addCleanup(database.close)
        self.assertEqual(
            (
                database.execute("select count(*) from rows").fetchone(),
                (self.directory / "count").read_text(),
            ),
            ((120,), "120"),
        )

    def test_opening_a_file_is_neither_reading_nor_writing_it(self):
        for number, (use, status) in enumerate(
            {
                'open("f", "r+").read()': 0,
                'open("f", "a+").write("1")': 0,
                'f = open("f", "a+"); f.write("1"); f.seek(0); f.read()': 1,
                'f = open("f", "r+"); f.read(); f.write("1")': 1,
            }.items()
        ):
            with self.subTest(use):
                (self.directory / "f").write_text("1")
                self.write(f'{use}\nprint("loss: 1")', {"x": [1, 2]}, {"concurrency": 1})
                self.run_sweep(out=f"out{number}", status=status)

    def test_trials_see_each_others_signals_and_what_the_user_removes(self):
        (self.directory / "hold").mkdir()
        script = """
            import glob
            os.makedirs("hold/inner", exist_ok=True)
            Path(f"hold/inner/began{given['x']}").touch()
            while len(glob.glob("hold/inner/began*")) < 2: time.sleep(0.01)
            Path(f"met{given['x']}").write_text("yes")
            while len(glob.glob("met*")) < 2: time.sleep(0.01)
            while os.path.exists("hold") or "hold" in os.listdir(): time.sleep(0.01)
            print("loss: 1")
        """
        self.write(script, {"x": [1, 2]})
        with self.start("troupe", "sweep", "run", "sweep.json", "--out", "out") as sweep:
            try:
                wait_until(lambda: len(list(self.directory.glob("met*"))) == 2, "the trials to meet")
                shutil.rmtree(self.directory / "hold")
                wait_until(lambda: sweep.poll() is not None, "the sweep to end")
            finally:
                sweep.kill()
        self.assertEqual(self.column("state"), ["complete"] * 2)

    def test_other_file_systems(self):
        other = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.write(RELOAD.format(save=SAVES["model.pkl"], path="model.pkl"), {"x": [1, 2]})
        self.run_sweep(out=str(other / "out"))
        self.assertEqual(
            [(other / f"out/trials/000{trial}/files/model.pkl").read_bytes()[-2] for trial in (1, 2)], [1, 2]
        )
        self.assertEqual(list(self.directory.glob(".troupe-written*")), [])
        for marker in self.directory.glob("saved*"):
            marker.unlink()
        self.write(RELOAD.format(save=f'dump("{other}/model")', path=other / "model"), {"x": [1, 2]})
        self.assertIn(f"trial 1 read {other}/model, which trial 2 had written", self.run_sweep(status=1))

    def test_threads_and_signal_handlers_with_small_stacks(self):
        subprocess.run(
            ["cc", "-pthread", "-x", "c", "-", "-o", self.directory / "fit"],
            input=SMALL_STACKS,
            text=True,
            check=True,
        )
        self.write("", {"x": [1]}, program="fit")
        self.run_sweep()
        self.assertEqual(self.column("state"), ["complete"])

    def test_no_winner_is_named_after_a_trial_has_read_the_file_of_another(self):
        self.write(CACHE, {"x": [1, 2]}, {"concurrency": 1})
        output = self.run_sweep(status=1)
        self.assertIn(
            "no trial is named the best, because trial 2 read data/rows, which trial 1 had written", output
        )
        self.assertNotIn("best loss", output)
        self.assertIn("troupe.shared", self.sweep("best", "out", status=1))
        self.assertIsNone(json.loads(self.sweep("status", "out", "--json"))["best"])
        self.sweep("report", "out")
        for text in (
            self.sweep("status", "out"),
            (self.directory / "out/report.html").read_text(),
            self.run_sweep("--warm-start", "out", out="next", status=1),
        ):
            self.assertIn("trial 2 read data/rows", text)
        best = json.loads(self.sweep("best", "out", "--json", "--allow-shared"))
        self.assertEqual((best["value"], best["directory"]), (2, str(self.directory / "out/trials/0001")))

    def test_declared_files_locks_and_logs_may_be_shared(self):
        script = (
            CACHE
            + '    open("log", "a").write(str(os.fstat(os.open("data.lock", os.O_RDWR | os.O_CREAT | os.O_TRUNC)).st_ino) + " ")'
        )
        self.write(script, {"x": [1, 2]}, {"concurrency": 1, "shared": ["./data/"]})
        self.assertNotIn("warning", self.run_sweep())
        first, second = (self.directory / "log").read_text().split()
        self.assertEqual(first, second)

    def test_a_file_that_another_trial_has_appended_to_is_not_its_own(self):
        script = """
            if given["x"] == 2: wait_for("wrote1")
            open("values", "a").write("1")
            Path(f"wrote{given['x']}").touch()
            wait_for("wrote2")
            print("loss:", open("values").read() if given["x"] == 1 else 5)
        """
        self.write(script, {"x": [1, 2]})
        self.assertIn("trial 1 read values, which other trials had written", self.run_sweep(status=1))

    def test_settings_that_trials_write_are_not_code(self):
        (self.directory / "used.yaml").write_text("left by a run alone")
        self.write(
            'Path("used.yaml").write_text(str(given))\nprint("loss:", len(open("used.yaml").read()))',
            {"x": [1, 2, 3]},
            {"concurrency": 1},
        )
        self.assertNotIn("changed", self.run_sweep())
        self.assertEqual([path.name for path in (self.directory / "out/code").glob("*/*")], ["train.py"])

    def test_a_static_program_is_reported(self):
        source = '#include <stdio.h>\nint main(void) { puts("loss: 1"); }'
        if (
            subprocess.run(
                ["cc", "-static", "-x", "c", "-", "-o", self.directory / "fit"],
                input=source,
                text=True,
                check=False,
            ).returncode
            != 0
        ):
            self.skipTest("the compiler cannot link statically")
        self.write("", {"x": [1]}, program="fit")
        self.assertIn("the program fit cannot be observed", self.run_sweep())


class Arguments(SweepCase):
    def test_argparse_gets_equal_values(self):
        script = """
            import argparse
            parser = argparse.ArgumentParser()
            for name, options in {
                "flag": {"action": "store_true"}, "off": {"action": "store_true"}, "both": {"action": argparse.BooleanOptionalAction, "default": True},
                "typed": {"type": bool, "default": True}, "depth": {"type": int, "required": True}, "name": {"default": "x"}, "code": {},
                "sizes": {"type": float, "nargs": "+"}, "tags": {"action": "append", "default": ["old"]}, "shape": {"type": list},
                "shift": {"type": float}, "literal": {"type": eval}, "shuffle": {"action": "store_false"}, "cache": {"action": "store_false"},
            }.items():
                parser.add_argument("--" + name, **options)
            assert json.dumps(vars(parser.parse_args()), sort_keys=True) == json.dumps(given, sort_keys=True), parser.parse_args()
            print("loss: 1")
        """
        values = {
            "flag": True,
            "off": False,
            "both": False,
            "typed": False,
            "depth": None,
            "name": None,
            "code": "007",
            "shuffle": True,
            "cache": False,
        }
        values |= {
            "sizes": [0.5, -1e-05],
            "tags": ["a b", "1"],
            "shape": [1, 2],
            "shift": -1e-05,
            "literal": [True, None],
        }
        for macro in ("args", "args_no_equals"):
            self.write(
                script,
                {name: {"value": value} for name, value in values.items()},
                command=["python3", "${program}", f"${{{macro}}}"],
            )
            self.run_sweep(out=macro)
            self.assertEqual(self.column("state", macro), ["complete"])


if __name__ == "__main__":
    unittest.main()
