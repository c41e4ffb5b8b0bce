"""Directories, Parquet files and datasets on the Hub, compared with Hugging Face datasets. TROUPE_SEEDS sets the number of layouts."""

import gzip
import hashlib
import http.server
import itertools
import json
import os
import random
import shutil
import threading
import urllib.parse
from pathlib import Path

from data.fine_tuning_test import DataCase

SEEDS = int(os.environ.get("TROUPE_SEEDS", "80"))
WORDS = [
    ["train", "training"],
    ["validation", "valid", "dev", "val"],
    ["test", "testing", "eval", "evaluation"],
]
PATTERNS = ["{}", "{}1", "my-{}.v2", "{}/part-0", "en/{}_0", "2024_{}/a", "{}/{}-7", "data/{}-00000-of-00001"]
STRAY_FILES = [
    "download.log",
    "stats.json",
    "convert.py",
    "notes.txt",
    "LICENSE",
    "config.json",
    ".cache/train.jsonl",
    "__MACOSX/train.jsonl",
    "extra.csv",
]
STRAY_STEMS = ["data", "contest", "train_test", "extra/more", "trainer", "test/train"]
READER = """
import json, pathlib, troupe

datasets = [troupe.data.read_hub("acme/news"), troupe.data.read_hub("acme/news", split="test", revision="v1")]
datasets += [troupe.data.read_parquet(f"hf://datasets/acme/news/data/{name}") for name in ("train-*", "train-00002-of-00007.parquet")]
pathlib.Path("texts.json").write_text(json.dumps([[row["text"] for row in dataset.take_all()] for dataset in datasets]))
"""


def generate_layout(seed):
    """Returns the names of the files, and the configurations of the dataset card."""
    chance = random.Random(seed)
    extension = chance.choice(
        [".jsonl", ".jsonl", ".jsonl.gz", ".parquet", ".parquet", ".csv", ".json", ".txt"]
    )
    pattern = chance.choice(PATTERNS)
    words = (
        [chance.choice(choices) for choices in chance.sample(WORDS, chance.randint(1, 3))]
        if chance.random() < 0.85
        else ["books", "wiki"]
    )
    names = [pattern.replace("{}", word) + extension for word in words]
    configs = []
    if chance.random() < 0.25:
        files = [
            {"split": split, "path": name.replace(extension, "*")}
            for split, name in zip(
                ["train", "held_out", "test"], chance.sample(names, len(names)), strict=False
            )
        ]
        configs = [
            {"config_name": "main", "data_files": files, "default": True},
            {"config_name": "other", "data_dir": "other"},
        ]
        names.append("other/train" + extension)
    if chance.random() < 0.2:
        names.append(chance.choice(STRAY_STEMS) + extension)
    return sorted({*names, *chance.sample(STRAY_FILES, chance.choice([0, 0, 1, 2]))}), configs


class DatasetsCase(DataCase):
    def write_file(self, directory, name):
        """Each file has one record, whose text is its name."""
        path = self.work / directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if name.endswith(".parquet"):
            return self.write_table(path, [{"text": name}])
        content = (
            json.dumps({"text": name})
            if ".json" in name
            else f"text\n{name}"
            if name.endswith(".csv")
            else name
        ) + "\n"
        return path.write_bytes(gzip.compress(content.encode()) if name.endswith(".gz") else content.encode())

    def write_card(self, directory, configs):
        (self.work / directory / "README.md").write_text(
            f"---\nlicense: mit\nconfigs: {json.dumps(configs)}\n---\n# A dataset\n"
        )

    def texts_by_split(self, **pipeline):
        """Returns the error message instead if the run fails."""
        (self.work / "pipeline.yaml").write_text(
            json.dumps({**pipeline, "output": {"directory": "out", "format": "jsonl"}})
        )
        self.call("rm", "-rf", "out")
        run = self.start("troupe", "data", "prepare", "pipeline.yaml", "--json")
        if run.wait(self.timeout) != 0:
            return run.output()
        self.messages = run.output()
        results = [json.loads(line) for line in run.output().splitlines() if line.startswith("{")]
        shards = {
            result["split"]: (self.work / result["directory"] / "part-00000.jsonl").read_text()
            for result in results
        }
        return {
            split: sorted(json.loads(line)["text"] for line in lines.splitlines())
            for split, lines in shards.items()
        }

    def load_dataset(self, directory):
        import datasets

        datasets.disable_progress_bars()
        return datasets.load_dataset(str(self.work / directory), cache_dir=str(self.directory / "datasets"))


class Layouts(DatasetsCase):
    def test_generated_directories_have_the_splits_of_datasets_or_are_refused(self):
        refused = 0
        for seed in range(SEEDS):
            names, configs = generate_layout(seed)
            directory = f"set{seed}"
            for name in names:
                self.write_file(directory, name)
            if configs:
                self.write_card(directory, configs)
            with self.subTest(seed=seed, names=names, configs=configs):
                found = self.texts_by_split(input=directory)
                if isinstance(found, str):
                    self.assertRegex(
                        found, "belong to no split|belong to several splits|files of another format"
                    )
                    self.assertTrue(any(name in found for name in names), found)
                    refused += 1
                else:
                    self.assertEqual(
                        found,
                        {
                            str(split): sorted(rows["text"])
                            for split, rows in self.load_dataset(directory).items()
                        },
                    )
        self.assertLess(refused, SEEDS * 0.4)

    def test_irregular_records_and_features_pass_between_both_libraries(self):
        import datasets

        records = [
            {
                "label": 0,
                "messages": [{"role": "user", "content": "Q"}, {"role": "assistant", "call": {"a": 1}}],
            }
        ]
        records.append(
            {
                "label": 1,
                "messages": [
                    {"role": "user", "content": "1"},
                    {"role": "assistant", "call": {"b": [None, "x"]}},
                ],
            }
        )
        label = datasets.ClassLabel(names=["no", "yes"])
        datasets.Dataset.from_list(records, on_mixed_types="use_json").cast_column("label", label).to_parquet(
            self.work / "in.parquet"
        )
        self.finish(
            self.start_pipeline(
                input="in.parquet", steps=[{"rename": {"label": "class"}}], output={"directory": "renamed"}
            )
        )
        self.assertEqual(self.load_dataset("renamed")["train"].features["class"], label)
        self.finish(self.start_pipeline(input="in.parquet", output={"directory": "lines", "format": "jsonl"}))
        self.finish(self.start_pipeline(input="lines", output={"directory": "tables"}))
        self.assertEqual(self.load_dataset("tables")["train"].to_list(), records)


class Hub(DatasetsCase):
    COMMIT = "a" * 40

    def start_hub(self, name, directory):
        """Serves a directory as a dataset, and returns the list of the files that are downloaded.

        As on the Hub, the dataset's information has only some of the files, and the tree comes in pages."""
        files = {
            str(path.relative_to(directory)): path.read_bytes()
            for path in sorted(directory.rglob("*"))
            if path.is_file()
        }
        information = json.dumps(
            {
                "id": name,
                "sha": self.COMMIT,
                "siblings": [{"rfilename": file, "size": len(files[file])} for file in list(files)[:2]],
            }
        )
        tree = [
            {"type": "directory", "path": str(path.relative_to(directory)), "oid": "0" * 40}
            for path in directory.rglob("*")
            if path.is_dir()
        ]
        tree += [
            {"type": "file", "path": file, "size": len(content), "oid": hashlib.sha1(content).hexdigest()}
            for file, content in files.items()
        ]
        pages = [
            f"/api/datasets/{name}/tree/{self.COMMIT}",
            *(f"/pages/{at}" for at in range(3, len(tree), 3)),
        ]
        routes = {
            f"/datasets/{name}/resolve/{self.COMMIT}/{file}": content for file, content in files.items()
        }
        routes |= {
            f"/api/datasets/{name}{ending}": information.encode()
            for ending in ("", "/revision/v1", "/revision/main")
        }
        routes |= {page: json.dumps(tree[3 * at : 3 * at + 3]).encode() for at, page in enumerate(pages)}
        downloads, commit, next_pages = [], self.COMMIT, dict(itertools.pairwise(pages))
        self.last_page, self.statuses = pages[-1], {}
        statuses = self.statuses

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_HEAD(self):
                path = urllib.parse.unquote(urllib.parse.urlsplit(self.path).path)
                content = routes.get(path, b"")
                self.send_response(statuses.get(path, 200 if path in routes else 404))
                if path in next_pages:
                    self.send_header("Link", f'<http://{self.headers["Host"]}{next_pages[path]}>; rel="next"')
                for header in (
                    ("Content-Length", len(content)),
                    ("ETag", f'"{hashlib.sha1(content).hexdigest()}"'),
                    ("X-Repo-Commit", commit),
                ):
                    self.send_header(*header)
                self.end_headers()
                return content

            def do_GET(self):
                downloads.extend(self.path.split(f"/{commit}/")[1:])
                self.wfile.write(self.do_HEAD())

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.stop_hub = lambda: (server.shutdown(), server.server_close())
        self.addCleanup(self.stop_hub)
        self.env = {key: value for key, value in self.env.items() if not key.startswith("HF_")}
        self.env |= {
            "HF_ENDPOINT": f"http://127.0.0.1:{server.server_port}",
            "HF_HOME": str(self.directory / "hub"),
            "NO_PROXY": "127.0.0.1",
        }
        return downloads

    def test_a_name_selects_the_files_of_one_configuration(self):
        for name in ("en/train.parquet", "en/test.parquet", "de/train.parquet", ".gitattributes"):
            self.write_file("served", name)
        self.write_card(
            "served", [{"config_name": language, "data_dir": language} for language in ("en", "de")]
        )
        downloads = self.start_hub("acme/news", self.work / "served")
        self.assertIn("several configurations (en, de)", self.texts_by_split(input="acme/news"))
        self.assertEqual(
            self.texts_by_split(input="acme/news", config="en", split="test"), {"test": ["en/test.parquet"]}
        )
        self.assertEqual(downloads, ["README.md", "en/test.parquet"])
        self.assertEqual(
            self.texts_by_split(input="hf://datasets/acme/news@v1", config="en"),
            {name: [f"en/{name}.parquet"] for name in ("train", "test")},
        )
        self.assertEqual(downloads, ["README.md", "en/test.parquet", "en/train.parquet"])
        self.assertRegex(
            self.texts_by_split(input="acme/olds"),
            "no input files found at acme/olds, and cannot list the dataset",
        )

    def serve_shards(self):
        names = [f"data/train-{at:05}-of-00007.parquet" for at in range(7)]
        for name in (*names, "data/test-00000-of-00001.parquet"):
            self.write_file("served", name)
        return names, self.start_hub("acme/news", self.work / "served")

    def test_all_pages_of_the_tree_are_read_or_the_run_fails(self):
        names, _ = self.serve_shards()
        self.statuses[self.last_page] = 400
        self.assertIn("cannot list the dataset acme/news", self.texts_by_split(input="acme/news"))
        self.statuses.clear()
        self.assertEqual(self.texts_by_split(input="acme/news", split="train"), {"train": names})

    def test_a_cached_dataset_is_read_without_the_hub(self):
        names, downloads = self.serve_shards()
        self.assertEqual(self.texts_by_split(input="acme/news", split="train"), {"train": names})
        self.statuses["/api/datasets/acme/news"] = 403
        self.assertIn("cannot list the dataset", self.texts_by_split(input="acme/news", split="train"))
        self.stop_hub()
        for variables in ({}, {"HF_HUB_OFFLINE": "1"}):
            self.env |= variables
            for place in ("acme/news", f"hf://datasets/acme/news@{self.COMMIT}"):
                self.assertEqual(self.texts_by_split(input=place, split="train"), {"train": names})
                self.assertIn(f"warning: using the cached commit {self.COMMIT} of acme/news", self.messages)
        self.assertEqual(
            self.texts_by_split(input=f"hf://datasets/acme/news/{names[3]}"), {"train": names[3:4]}
        )
        self.assertIn(
            "cannot download data/test-00000-of-00001.parquet",
            self.texts_by_split(input="acme/news", split="test"),
        )
        self.assertIn("cannot list the dataset", self.texts_by_split(input="acme/news@v1"))
        self.assertCountEqual(downloads, names)

    def test_a_download_by_the_client_of_the_hub_is_read_without_the_hub(self):
        names, _ = self.serve_shards()
        self.call(
            "python",
            "-c",
            "import huggingface_hub; huggingface_hub.snapshot_download('acme/news', repo_type='dataset')",
        )
        self.stop_hub()
        self.env["HF_HUB_OFFLINE"] = "1"
        self.assertEqual(self.texts_by_split(input="acme/news", split="train"), {"train": names})
        self.assertNotIn("may not be all", self.messages)
        cache = self.directory / "hub/hub/datasets--acme--news"
        (cache / "snapshots" / self.COMMIT / names[0]).unlink()
        self.assertIn(f"cannot download {names[0]}", self.texts_by_split(input="acme/news", split="train"))
        shutil.rmtree(cache / "trees")  # Older clients keep no list of the files.
        self.assertEqual(
            self.texts_by_split(input="acme/news", split="test"),
            {"test": ["data/test-00000-of-00001.parquet"]},
        )
        self.assertIn("the cache has 7 files, which may not be all", self.messages)

    def test_python_reads_a_dataset_with_and_without_the_hub(self):
        names, _ = self.serve_shards()
        self.env["PYTHONPATH"] = str(Path(shutil.which("troupe")).parents[1] / "python")
        (self.work / "read.py").write_text(READER)
        expected = [names, ["data/test-00000-of-00001.parquet"], names, names[2:3]]
        for is_online in (True, False):
            said = self.call("python", "read.py")
            self.assertEqual(json.loads((self.work / "texts.json").read_text()), expected)
            self.assertEqual("using the cached commit" not in said, is_online, said)
            (self.work / "texts.json").unlink()
            self.stop_hub()
