"""A trial gets its own files and parameters."""

import json
import subprocess
import unittest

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

    def test_no_winner_is_named_after_a_trial_has_read_the_file_of_another(self):
        self.write(CACHE, {"x": [1, 2]}, {"concurrency": 1})
        output = self.run_sweep(status=1)
        self.assertIn("no trial is named the best, because trial 2 read data/rows, which trial 1 had written", output)
        self.assertNotIn("best loss", output)
        self.assertIn("troupe.shared", self.sweep("best", "out", status=1))
        self.assertIsNone(json.loads(self.sweep("status", "out", "--json"))["best"])
        best = json.loads(self.sweep("best", "out", "--json", "--allow-shared"))
        self.assertEqual((best["value"], best["directory"]), (2, str(self.directory / "out/trials/0001")))

    def test_declared_files_locks_and_logs_may_be_shared(self):
        script = CACHE + '    open("log", "a").write(str(os.fstat(os.open("data.lock", os.O_RDWR | os.O_CREAT | os.O_TRUNC)).st_ino) + " ")'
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
        self.write('Path("used.yaml").write_text(str(given))\nprint("loss:", len(open("used.yaml").read()))', {"x": [1, 2, 3]}, {"concurrency": 1})
        self.assertNotIn("changed", self.run_sweep())
        self.assertEqual([path.name for path in (self.directory / "out/code").glob("*/*")], ["train.py"])

    def test_a_static_program_is_reported(self):
        source = '#include <stdio.h>\nint main(void) { puts("loss: 1"); }'
        if subprocess.run(["cc", "-static", "-x", "c", "-", "-o", self.directory / "fit"], input=source, text=True, check=False).returncode != 0:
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
                "shift": {"type": float}, "literal": {"type": eval},
            }.items():
                parser.add_argument("--" + name, **options)
            assert json.dumps(vars(parser.parse_args()), sort_keys=True) == json.dumps(given, sort_keys=True), parser.parse_args()
            print("loss: 1")
        """
        values = {"flag": True, "off": False, "both": False, "typed": False, "depth": None, "name": None, "code": "007"}
        values |= {"sizes": [0.5, -1e-05], "tags": ["a b", "1"], "shape": [1, 2], "shift": -1e-05, "literal": [True, None]}
        for macro in ("args", "args_no_equals"):
            self.write(script, {name: {"value": value} for name, value in values.items()}, command=["python3", "${program}", f"${{{macro}}}"])
            self.run_sweep(out=macro)
            self.assertEqual(self.column("state", macro), ["complete"])


if __name__ == "__main__":
    unittest.main()
