"""Generated workflows with histories of edits, reverts, kills and damage.

After each success, all outputs must equal those of a serial run in an empty directory. No run may start a step that is
unaffected. TROUPE_SEEDS sets the number of histories, and TROUPE_FIRST_SEED the first one. Even seeds use only the keys
and options of release 0.3. Steps also read files that they neither declare nor name, and add files to other steps' outputs."""

import collections
import concurrent.futures
import copy
import dataclasses
import json
import os
import random
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from support.job_cluster import TIMEOUT_SECONDS, SharedClusterCase
from support.waiting import wait_until

RUNS = 6
# Each command reads these functions. They use the directory $CONTROL, which the workflow does not track.
FUNCTIONS = """
show() { if [ -d "$1" ]; then for file in "$1"/*; do echo "${file##*/}"; [ ! -f "$file" ] || cat "$file"; done; else cat "$1"; fi; }
show_unnamed() { show "out/$1"; }
add_to() { echo "$name" > "out/$1/.added-$name"; }
begin() { name=$1; echo "$name" >> "$CONTROL/begun"; }
finish() { echo "$name" >> "$CONTROL/finished"; }
midway() {
  if [ -e "$CONTROL/kill-${name%%@*}" ] && mv "$CONTROL/kill-${name%%@*}" "$CONTROL/used"; then kill -9 $$; fi
  if [ -e "$CONTROL/stop-${name%%@*}" ]; then : > "$CONTROL/paused"; sleep 600; fi
}
"""
# The bodies go wrong if they find an earlier attempt's output, except for the one that is written to resume.
BODIES = {
    "file": 'echo "$sum" >> OUT; midway; echo end >> OUT',
    "directory": 'mkdir -p OUT; for n in 1 2; do [ -e OUT/$n ] || { echo "$sum" > OUT/$n; midway; echo end >> OUT/$n; }; done',
    "resumed": 'mkdir -p OUT; for n in 1 2; do [ -e OUT/$n ] || { echo "$sum" > OUT/part; mv OUT/part OUT/$n; midway; }; done',
    "link": 'echo "$sum" >> OUT.real; ln -s NAME.real OUT; midway',
    "scored": 'echo "$sum" >> OUT; midway; echo "{\\"score\\": $(cat score)}" > OUT.json',
}
BODIES["on_disk"] = BODIES["directory"]  # Its output is a link that the user has made.
SOURCES = ("a", "b.json", "data")
PYTHON = f"{sys.executable} -S -E"
# Each reader has its command, its script in tools/, and the file that it reads without any literal path.
READERS = {
    "import": (
        PYTHON,
        "import sys; sys.path.insert(0, 'src'); import project.network as n; print(n.WIDTH)",
        "src/project/network.py",
    ),
    "open": (PYTHON, "print(open('hidden/' + 'open').read())", "hidden/open"),
    "native": ("awk -f", 'BEGIN { getline line < ("hidden/" "native"); print line }', "hidden/native"),
    "child": (
        PYTHON,
        "import os; os.spawnve(os.P_WAIT, '/bin/sh', ['sh', 'hidden/' + 'child'], {})",
        "hidden/child",
    ),
    "listing": (PYTHON, "import os; print(sorted(os.listdir('hidden/' + 'parts')))", "hidden/parts"),
    "optional": ("sh", 'name=optional; [ ! -e "hidden/$(echo $name)" ] || echo found', "hidden/optional"),
    "own_link": (
        "sh",
        "ln -s ../hidden/linked scratch/$$; cat scratch/$$/x; rm scratch/$$",
        "hidden/linked/x",
    ),
    "resolved": (
        PYTHON,
        "import os; print(open(os.path.realpath('hidden/' + 'current')).read())",
        "hidden/current",
    ),
    "realpath": ("sh", 'cat "$(realpath hidden/current)"', "hidden/current"),
    "update": (
        PYTHON,
        "print(open('../outside/' + 'table', 'r+').read())",
        "../outside/table",
    ),  # SQLite opens files this way.
}
HIDDEN_FILES = (
    "src/project/network.py",
    "hidden/open",
    "hidden/native",
    "hidden/child",
    "hidden/linked/x",
    "hidden/current",
    "../outside/table",
    "hidden/parts/1",
    "hidden/optional",
)


@dataclasses.dataclass
class Step:
    name: str
    kind: str
    declared: list
    named: list = dataclasses.field(
        default_factory=list
    )  # The command names these, but the file does not declare them.
    variable: str = ""
    foreach: object = None
    gate_of: str = ""  # It runs after the gate on this step's score, and reads its output without naming it.
    retries: int = 0
    readers: list = dataclasses.field(default_factory=list)
    unnamed: list = dataclasses.field(
        default_factory=list
    )  # It reads the outputs of these steps, and only its job shows that.
    adds_to: str = ""  # It adds a file to the output of this step.
    is_gated: bool = False

    @property
    def path(self):
        return f"out/{self.name}"

    def outputs(self):
        path = self.path + ("/$item_stem" if self.foreach else "")
        return [
            path,
            *([path + suffix] if (suffix := {"link": ".real", "scored": ".json"}.get(self.kind)) else []),
        ]

    def command(self, version):
        reads = [f"show {path}" for path in self.declared + self.named] + [
            f"show_unnamed {self.gate_of}"
        ] * bool(self.gate_of)
        reads += ['show "$item"'] * (self.foreach == {"files": "items/*.in"}) + [
            f'echo {version} "{self.variable}"'
        ]
        reads += [f"{READERS[reader][0]} tools/{reader}" for reader in self.readers] + [
            f"show_unnamed {name}" for name in self.unnamed
        ]
        reads += [f"add_to {self.adds_to}"] * bool(self.adds_to)
        body = BODIES[self.kind].replace("OUT", self.outputs()[0]).replace("NAME", self.name)
        member = "@$item_stem" if self.foreach else ""
        return f'. "$CONTROL/functions"; begin {self.name}{member}; sum=$({{ {"; ".join(reads)}; }} | cksum); {body}; finish'


@dataclasses.dataclass
class Sources:
    """Everything that the user edits."""

    files: dict
    versions: dict
    rate: int = 0
    tone: int = 0
    names: tuple = ("x", "y")


def generate_steps(generator, is_recent):
    steps = []
    has_links, has_undeclared = (generator.random() < 0.5 for _ in range(2))
    kinds = [
        kind
        for kind in BODIES
        if (is_recent or kind != "resumed") and (has_links or kind not in ("link", "on_disk"))
    ]
    for index in range(generator.randint(2, 5)):
        step = Step(f"s{index}", generator.choice(kinds), [], retries=int(generator.random() < 0.1))
        scored = [earlier.name for earlier in steps if earlier.kind == "scored"]
        if scored and generator.random() < 0.6:
            step.kind, step.gate_of = "file", generator.choice(scored)
        elif is_recent and generator.random() < 0.35:
            step.kind = generator.choice(("file", "directory"))
            step.foreach = generator.choice(
                (["x", "y"], "$names", {"files": "items/*.in"}, {"from": "out/list"})
            )
        for source in generator.sample([*SOURCES, *steps], generator.randint(0 if step.gate_of else 1, 2)):
            path = (
                source
                if source in SOURCES
                else generator.choice((source.path, f"alias/{source.name}" if has_links else source.path))
            )
            may_be_named = has_undeclared and source != "data" and (source in SOURCES or not source.foreach)
            (step.named if may_be_named and generator.random() < 0.4 else step.declared).append(path)
        step.variable = generator.choice(
            ("", "", "$TONE" if has_undeclared else "", "$rate" if is_recent else "")
        )
        steps.append(step)
    return steps


def add_hidden_uses(generator, steps):
    for index, step in enumerate(steps):
        needed = [
            earlier
            for earlier in steps[:index]
            if earlier.name in {Path(path).name for path in step.declared + step.named}
        ]
        step.is_gated = bool(step.gate_of) or any(earlier.is_gated for earlier in needed)
        step.readers = generator.sample(list(READERS), generator.choice((0, 1, 1, 2)))
        # A step whose dependency is unknown starts even if a gate skips that dependency.
        others = [earlier.name for earlier in steps[:index] if not earlier.is_gated]
        if others and generator.random() < 0.25:
            step.unnamed = [generator.choice(others)]
        directories = [
            earlier.name
            for earlier in needed
            if earlier.kind in ("directory", "on_disk") and not earlier.foreach
        ]
        if directories and not step.foreach and generator.random() < 0.7:
            step.adds_to = generator.choice(directories)


def contents_of(path):
    if path.is_dir():
        return {
            entry.name: contents_of(entry)
            for entry in sorted(path.iterdir())
            if not entry.name.startswith(".added-")
        }
    return path.read_text() if path.exists() else None


def lines_of(path):
    return path.read_text().split() if path.exists() else []


class History:
    def __init__(self, seed, cluster):
        self.random = random.Random(seed)
        self.is_recent = seed % 2 == 1
        self.root = cluster.work / str(seed)
        self.work, self.control = self.root / "work", self.root / "control"
        self.environment = cluster.env
        self.steps = generate_steps(self.random, self.is_recent)
        add_hidden_uses(self.random, self.steps)
        self.order = self.random.sample(self.steps, len(self.steps))
        files = {"a": "0", "b.json": "0", "data/1": "0", "score": "9", "items/x.in": "0", "list": "x\ny"}
        files |= dict.fromkeys(HIDDEN_FILES[:-2], "0")
        self.sources = Sources(files, {step.name: 0 for step in self.steps})
        self.earlier_sources = []
        # A history has only some kinds of events, so that one kind does not hide the faults of another.
        events = [self.edit_step, self.revert, self.kill, self.stop, self.damage] + [
            self.force,
            self.target,
        ] * self.is_recent
        self.events = [
            self.edit_file,
            self.edit_file,
            self.edit_hidden_file,
            *self.random.sample(events, self.random.randint(1, len(events))),
        ]
        self.options = []
        self.results = collections.defaultdict(list)  # For each job, the signatures that need no further run.
        self.finishes = collections.Counter()
        self.damaged_members = {}  # Maps the names of jobs to their outputs.
        self.log = []

    def create(self, work, control):
        for directory in (
            control,
            work / "out",
            work / "disk",
            work / "tools",
            work / "src/project",
            work / "hidden/parts",
            work / "hidden/linked",
            work / "scratch",
            work.parent / "outside",
        ):
            directory.mkdir(parents=True)
        (control / "functions").write_text(FUNCTIONS)
        for name, (_, script, _) in READERS.items():
            (work / "tools" / name).write_text(script + "\n")
        (work / "alias").symlink_to("out")
        for step in self.steps:
            if step.kind == "on_disk":
                (work / "disk" / step.name).mkdir()
                (work / step.path).symlink_to(f"../disk/{step.name}")

    def write_sources(self, work):
        for path in [
            *work.glob("data/*"),
            *work.glob("items/*"),
            *work.glob("hidden/parts/*"),
            *work.glob("hidden/optional"),
        ]:
            if str(path.relative_to(work)) not in self.sources.files:
                path.unlink()
        for directory in ("data", "items"):
            (work / directory).mkdir(exist_ok=True)
        for name, content in self.sources.files.items():
            if name == "hidden/current":  # Only the link changes.
                (work / name).unlink(missing_ok=True)
                (work / name).symlink_to(f"version{content}")
                name = f"hidden/version{content}"
            (work / name).write_text(
                {"src/project/network.py": "WIDTH = ", "hidden/child": "echo "}.get(name, "") + content + "\n"
            )
            if name.endswith(
                (".py", "table")
            ):  # Bytecode and data outside of the project are checked by their size and time.
                os.utime(work / name, (int(content), int(content)))

    def write_workflow(self):
        steps = {"list": {"command": "cp list out/list", "outputs": ["out/list"]}} if self.is_recent else {}
        for step in self.order:
            keys = {
                "command": step.command(self.sources.versions[step.name]),
                "inputs": step.declared,
                "outputs": step.outputs(),
                "retries": step.retries,
            }
            if step.kind == "scored":
                keys["inputs"] = [*step.declared, "score"]
                steps[f"gate_{step.name}"] = {"gate": {"file": f"{step.path}.json", "condition": "score > 5"}}
            extras = {
                "after": step.gate_of and f"gate_{step.gate_of}",
                "foreach": step.foreach,
                "resume": step.kind == "resumed",
            }
            steps[step.name] = keys | {key: value for key, value in extras.items() if value}
        top = {"parameters": {"rate": 0, "names": ["x"]}, "keep_versions": 2 * RUNS} if self.is_recent else {}
        (self.work / "w.yaml").write_text(json.dumps({"steps": steps} | top, indent=1))

    def items_of(self, step):
        if step.foreach == {"files": "items/*.in"}:
            return [name for name in self.sources.files if name.startswith("items/")]
        if step.foreach == {"from": "out/list"}:
            return self.sources.files["list"].split()
        return self.sources.names if step.foreach == "$names" else step.foreach or [""]

    def run_from_nothing(self):
        """Returns the outputs of the steps that are not skipped, and a signature of all that each job depends on."""
        work, control = self.root / "clean/work", self.root / "clean/control"
        shutil.rmtree(work.parent, ignore_errors=True)
        self.create(work, control)
        self.write_sources(work)
        outputs, signatures, skipped = {}, {}, set()
        for step in self.steps:
            reads = (
                step.declared
                + step.named
                + ["score"] * (step.kind == "scored")
                + [f"out/{name}" for name in step.unnamed]
            )
            is_closed = step.gate_of and (step.gate_of in skipped or int(self.sources.files["score"]) <= 5)
            if is_closed or skipped & {Path(path).name for path in reads}:
                skipped.add(step.name)
                continue
            (work / step.path if step.foreach else work).mkdir(exist_ok=True)
            command = step.command(self.sources.versions[step.name])
            variables = {"TONE": str(self.sources.tone), "rate": str(self.sources.rate)}
            for item in self.items_of(step):
                environment = (
                    self.environment
                    | variables
                    | {"CONTROL": str(control), "item": item, "item_stem": Path(item).stem}
                )
                subprocess.run(["sh", "-ec", command], cwd=work, env=environment, check=True)
                read = [contents_of(work / path) for path in reads + [item] * item.startswith("items/")]
                read += [self.seen_by(reader) for reader in step.readers]
                signatures[step.name + (f"@{Path(item).stem}" if item else "")] = (
                    command,
                    variables.get(step.variable[1:]),
                    read,
                    signatures.get(step.gate_of),
                )
            outputs |= {
                path: contents_of(work / path) for path in ([step.path] if step.foreach else step.outputs())
            }
        return outputs, signatures

    def seen_by(self, reader):
        files = {
            name: content
            for name, content in self.sources.files.items()
            if name.startswith(READERS[reader][2])
        }
        return list(files) if reader in ("listing", "optional") else files

    def edit_hidden_file(self):
        name = self.random.choice(HIDDEN_FILES)
        if name in HIDDEN_FILES[-2:] and name in self.sources.files and self.random.random() < 0.7:
            del self.sources.files[name]
        else:
            self.sources.files[name] = str(self.random.randint(1, 4))
        return name

    def edit_file(self):
        name = self.random.choice(
            (
                "a",
                "a",
                "b.json",
                "data/1",
                "data/2",
                "score",
                *("items/x.in", "items/y.in", "list") * self.is_recent,
            )
        )
        if "/" in name and name in self.sources.files and self.random.random() < 0.4:
            del self.sources.files[name]
        elif name == "list":
            self.sources.files[name] = "\n".join(self.random.sample("xyz", self.random.randint(0, 3)))
        else:
            self.sources.files[name] = str(self.random.randint(3, 9))
        return name

    def edit_step(self):
        part = self.random.choice(("command", "command", "tone", "rate", "names"))
        if part == "command":
            self.sources.versions[self.random.choice(self.steps).name] += 1
        else:
            setattr(
                self.sources,
                part,
                tuple(self.random.sample("xyz", self.random.randint(1, 3)))
                if part == "names"
                else self.random.randrange(3),
            )
        return part

    def revert(self):
        self.sources = copy.deepcopy(self.random.choice(self.earlier_sources or [self.sources]))

    def interrupt(self, how):
        step = self.random.choice(self.steps)
        (self.control / f"{how}-{step.name}").touch()
        self.sources.versions[step.name] += self.random.randrange(2)
        return step.name

    def kill(self):
        return self.interrupt("kill")

    def stop(self):
        return self.interrupt("stop")

    def damage(self):
        step = self.random.choice(self.steps)
        outputs = (
            sorted((self.work / step.path).glob("*"))
            if step.foreach
            else [self.work / path for path in step.outputs()]
        )
        # A step that resumes has asked to trust its partial output.
        if not outputs or (step.kind == "resumed" and not self.results[step.name]):
            return None
        path = self.random.choice(outputs)
        if step.foreach:
            self.damaged_members[f"{step.name}@{path.name}"] = path
        if path.is_dir():
            path /= self.random.choice(("1", "2", "stray"))
        elif not path.exists():
            return None
        if path.exists() and self.random.random() < 0.5:
            path.unlink()
        else:
            path.write_text("damaged\n")
        for name in self.results:
            if name.partition("@")[0] == step.name:
                self.results[name] = []
        return path.relative_to(self.work)

    def force(self):
        self.options.append(f"--force={self.random.choice(self.steps).name}")
        return self.options[-1]

    def target(self):
        self.options.append(self.random.choice(self.steps).name)
        return self.options[-1]

    def run_workflow(self):
        """Returns the exit status."""
        settings = [
            f"--set=rate={self.sources.rate}",
            "--set=names=" + ",".join(self.sources.names),
        ] * self.is_recent
        context = {
            "cwd": self.work,
            "env": self.environment | {"CONTROL": str(self.control), "TONE": str(self.sources.tone)},
            "stderr": subprocess.STDOUT,
        }
        with (
            (self.root / "output").open("w") as output,
            subprocess.Popen(
                ["troupe", "workflow", "run", "w.yaml", *settings, *self.options], stdout=output, **context
            ) as run,
        ):
            try:
                if any(self.control.glob("stop-*")):
                    wait_until(
                        lambda: run.poll() is not None or (self.control / "paused").exists(),
                        "a step to pause",
                    )
                    subprocess.run(
                        ["troupe", "workflow", "stop", "w.yaml"], stdout=output, check=True, **context
                    )
                run.wait(TIMEOUT_SECONDS)
            finally:
                run.kill()
        self.log.append((self.root / "output").read_text())
        return run.returncode

    def check_jobs(self, signatures, was_stopped, has_succeeded):
        finished = lines_of(self.control / "finished")
        begun = lines_of(self.control / "begun")
        self.finishes.update(begun)
        for step in self.steps:
            for name in (name for name in signatures if name.partition("@")[0] == step.name):
                signature = (signatures[name], self.finishes[step.gate_of])
                has_lost_file = f".added-{name} was removed" in self.log[-1]
                assert (
                    name not in begun
                    or has_lost_file
                    or f"--force={step.name}" in self.options
                    or signature not in self.results[name]
                ), f"{name} ran, but is unaffected"
                is_restorable = self.is_recent and not step.gate_of
                if name in begun and (not is_restorable or name not in finished or was_stopped):
                    self.results[name] = []
                # A job may have started before a dependency that only the job has revealed.
                if (
                    name in finished
                    and not was_stopped
                    and (has_succeeded or not any(other.unnamed for other in self.steps))
                ):
                    self.results[name].append(signature)
        assert set(begun) <= set(signatures), (
            f"{begun} ran, but a run from nothing has only {list(signatures)}"
        )

    def remove_damaged_leftovers(self):
        """Once its item is gone, an output that the user has changed is the user's own file, which a run leaves alone."""
        members = {f"{step.name}@{Path(item).stem}" for step in self.steps for item in self.items_of(step)}
        for name in self.damaged_members.keys() - members:
            path = self.damaged_members.pop(name)
            shutil.rmtree(path) if path.is_dir() else path.unlink(missing_ok=True)
            self.results[name] = []

    def check_run(self):
        self.write_sources(self.work)
        self.write_workflow()
        self.earlier_sources.append(copy.deepcopy(self.sources))
        expected, signatures = self.run_from_nothing()
        self.remove_damaged_leftovers()
        status = self.run_workflow()
        was_stopped = (self.control / "paused").exists()
        assert status == 0 or was_stopped or (self.control / "used").exists(), (
            "the run has failed without a cause"
        )
        self.check_jobs(signatures, was_stopped, status == 0)
        targets = [f"out/{option}" for option in self.options if not option.startswith("-")]
        for path, contents in expected.items():
            if status == 0 and (not targets or path in targets):
                assert contents_of(self.work / path) == contents, (
                    f"{path} is {contents_of(self.work / path)}, but a run from nothing gives {contents}"
                )
        for step in self.steps:
            assert step.kind != "on_disk" or (self.work / step.path).is_symlink(), (
                f"the link {step.path} is gone"
            )
        for path in self.control.iterdir():
            if path.name != "functions":
                path.unlink()
        self.options = []

    def play(self):
        """Returns a description of the first violation, or None."""
        self.create(self.work, self.control)
        try:
            for run in range(RUNS):
                events = self.random.choices(self.events, k=self.random.randint(1, 2)) if run > 0 else []
                if run == RUNS - 1:
                    events = [event for event in events if event not in (self.kill, self.stop, self.target)]
                self.log += [f"> {event.__name__} {event() or ''}" for event in events]
                self.check_run()
        except AssertionError as violation:
            return "\n".join([str(violation), *map(str, self.steps), *self.log])
        shutil.rmtree(self.root)
        return None


class GeneratedWorkflows(SharedClusterCase):
    nodes = {"a": ("--cpus", "64")}

    def test_a_success_equals_a_run_from_nothing(self):
        first = int(os.environ.get("TROUPE_FIRST_SEED", "0"))
        seeds = range(first, first + int(os.environ.get("TROUPE_SEEDS", "12")))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for seed, violation in zip(
                seeds, pool.map(lambda seed: History(seed, self.cluster).play(), seeds), strict=True
            ):
                with self.subTest(seed=seed):
                    if violation:
                        self.fail(violation)


if __name__ == "__main__":
    unittest.main()
