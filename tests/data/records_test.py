"""The steps of a pipeline of records, in a pipeline file and in C++."""

import collections
import json
import math
import unittest

from pipeline_case import PipelineCase, json_lines

STEPS = """
import os, signal

def is_even(record): return record["id"] % 2 == 0
def shout(record, mark): return {"text": record["text"].upper() + mark}
def words(record): return ({"id": record["id"], "word": word} for word in record["text"].split())
def inverse(record): return {"inverse": 1 / record["id"]}
def forgets_to_return(record): record["seen"] = True
def size(record): return {"size": len(record["blob"]), "blob": record["blob"][::-1]}

class Numbered:
    def __init__(self, factor):
        self.factor, self.calls = factor, 0
    def __call__(self, batch):
        self.calls += 1
        if 500 in batch["id"] and not os.path.exists("killed"):
            open("killed", "w").close()
            os.kill(os.getpid(), signal.SIGKILL)
        return {"scaled": [value * self.factor for value in batch["id"]], "calls": [self.calls] * len(batch["id"])}

def sample(batch): return {"sample": [os.urandom(8).hex() for _ in batch["id"]]}
def device(batch): return {"device": [os.environ["CUDA_VISIBLE_DEVICES"]]}
def too_few(batch): return {"value": [1]}
def fails(batch): raise MemoryError("the device is full")
"""


class Steps(PipelineCase):
    def setUp(self):
        super().setUp()
        self.write("steps.py", STEPS)

    def through(self, records, *steps, **more):
        return self.convert(input=self.write("in.jsonl", json_lines(records)).name, steps=steps, **more)

    def test_values_pass_through_cpp_and_python_unchanged(self):
        record = {"id": 2, "low": -(2**63), "high": 2**64 - 1, "inf": -math.inf, "float": 1.0}
        record |= {
            "big": 2**100,
            "half": "\ud83d",
            "tiny": 1e-300,
            "nested": {"z": [None, True, {}], "a": "\u2028\0\U0001f408"},
            "nan": math.nan,
        }
        for steps in ([], [{"filter": "steps.py:is_even"}], ["deduplicate"]):
            self.assertEqual(json.dumps(self.through([record], *steps)), json.dumps([record]))

    def test_steps_on_fields(self):
        records = [
            {
                "id": str(i),
                "meta": {"score": i or None, "url": f"u{i}"},
                "body": f" a  {i}",
                "lang": "en" if i < 4 else "de",
            }
            for i in range(6)
        ]
        steps = [
            {"filter": {"field": "meta.score", "min": 2}},
            {"filter": {"field": "lang", "one_of": ["en", "fr"]}},
        ]
        steps += [
            {"rename": {"body": "text"}},
            {"normalize": "text"},
            {"cast": {"id": "int"}},
            {"select": ["id", "text", "meta.url", "rare"]},
        ]
        records[2]["rare"] = 1
        self.assertEqual(
            self.through(records, *steps),
            [
                {"id": i, "text": f"a {i}", "meta.url": f"u{i}", "rare": records[i].get("rare")}
                for i in (2, 3)
            ],
        )
        for line in (
            "filter meta.score: 6 -> 4 records",
            "filter lang: 4 -> 2 records",
            "1 without the field rare",
        ):
            self.assertIn(line, self.messages)
        self.assertEqual(
            self.through(records[:1], {"drop": ["meta.url", "body", "lang"]}),
            [{"id": "0", "meta": {"score": None}}],
        )

    def test_lengths_count_characters_and_items(self):
        records = [{"value": "\u00e9\u00e9"}, {"value": "abc"}, {"value": [1, 2]}, {"value": "a"}]
        self.assertEqual(
            self.through(records, {"filter": {"field": "value", "min_length": 2, "max_length": 2}}),
            records[::2],
        )

    def test_python_functions(self):
        records = [{"id": i, "text": f"a b{i}"} for i in range(4)]
        steps = [
            {"filter": "steps.py:is_even"},
            {"map": {"python": "steps.py:shout", "arguments": {"mark": "!"}}},
            {"flat_map": "steps:words"},
        ]
        self.assertEqual(
            self.through(records, *steps),
            [{"id": i, "word": word} for i in (0, 2) for word in ("A", f"B{i}!")],
        )

    def test_binary_values_are_bytes_in_python(self):
        self.assertEqual(
            self.through([{"blob": {"$bytes": "AP8="}}], {"map": "steps.py:size"}),
            [{"blob": {"$bytes": "/wA="}, "size": 2}],
        )
        self.assertEqual(
            self.through(
                [{"blob": {"$bytes": text}} for text in ("AP8=", "SGk=")], {"cast": {"blob": "string"}}
            ),
            [{"blob": "Hi"}],
        )

    def test_a_malformed_record_keeps_its_line_through_later_stages(self):
        records = [{"id": 1}, {"id": 1}, {"id": 2}, {"id": 0}]
        kept = self.through(
            records,
            "deduplicate",
            {"take": 9},
            {"map": "steps.py:inverse"},
            max_dropped_fraction=0.5,
            read={"bad_records_path": "bad.jsonl"},
        )
        self.assertEqual([record["id"] for record in kept], [1, 2])
        bad = json.loads((self.directory / "bad.jsonl").read_text())
        self.assertEqual(
            (bad["line"], bad["text"], bad["problem"]),
            (4, '{"id":0}', "steps.py:inverse: ZeroDivisionError: division by zero"),
        )
        self.assertIn(
            "in.jsonl:4",
            self.error(input="in.jsonl", read={"strict": True}, steps=[{"map": "steps.py:inverse"}]),
        )

    def test_mistakes_fail_the_run(self):
        self.write("in.jsonl", json_lines({"id": i, "text": "a"} for i in range(3)))
        for step, message in (
            ({"filter": {"field": "score", "min": 1}}, 'no field "score" (found: id, text)'),
            ({"filter": {"field": "id", "min": 7}}, "no record remains after the step filter id: 3 -> 0"),
            ({"map": "steps.py:forgets_to_return"}, "must give a dict for each record, got NoneType"),
            ({"map": "steps.py:missing"}, "no function or class named missing"),
            ({"map": "absent.py:f"}, "absent.py: No such file"),
            ({"map_batches": "steps.py:too_few"}, "1 values for 3 records"),
            ({"map_batches": "steps.py:fails"}, "MemoryError: the device is full"),
            ({"cast": {"text": "int"}}, 'the field "text" must be a number, got "a"'),
            ({"rename": {"id": "text"}}, "that field exists"),
            ({"fliter": "a"}, "did you mean filter?"),
        ):
            with self.subTest(step):
                self.assertIn(message, self.error(input="in.jsonl", steps=[step]))
                self.assertFalse((self.directory / "rejected").exists())

    def test_an_invalid_step_names_the_pipeline_file_once(self):
        self.write("in.jsonl", json_lines([{"text": "a"}]))
        for step in ({"take": 0}, {"deduplicate": {"field": "text", "similarity": 2}}):
            with self.subTest(step):
                self.assertEqual(self.error(input="in.jsonl", steps=[step]).count(".yaml:"), 1)

    def test_duplicates(self):
        text = " ".join(f"w{i}" for i in range(300))
        records = [
            {"id": 1, "text": text},
            {"text": text, "id": 1},
            {"id": 2, "text": text},
            {"id": 3, "text": text + " more"},
            {"id": 4, "text": "b"},
        ]
        for step, ids in (
            ("deduplicate", [1, 2, 3, 4]),
            ({"deduplicate": "text"}, [1, 3, 4]),
            ({"deduplicate": {"field": "text", "similarity": 0.8}}, [1, 4]),
        ):
            self.assertEqual([record["id"] for record in self.through(records, step)], ids)

    def test_null_fields_are_not_duplicates(self):
        records = [{"url": None}, {"url": None}, {"url": "a"}, {"url": "a"}]
        for step in ("url", {"field": "url", "similarity": 0.8}):
            self.assertEqual(self.through(records, {"deduplicate": step}), records[:3])
            self.assertIn("2 with a null url", self.messages)

    def test_the_language_code_no_is_a_string_too(self):
        self.write("in.jsonl", json_lines({"lang": lang} for lang in ("en", "no", "de")))
        self.write(
            "no.yaml",
            "input: in.jsonl\nsteps:\n- filter: {field: lang, one_of: [en, no]}\noutput: {directory: out, format: jsonl}",
        )
        self.assertIn("wrote 2 records", self.call("troupe", "data", "prepare", "no.yaml").stdout)

    def test_take_stops_reading(self):
        self.assertEqual(
            self.through([{"id": i, "pad": "x" * 1000} for i in range(9000)], {"select": "id"}, {"take": 3}),
            [{"id": i} for i in range(3)],
        )
        self.assertNotIn("read: 9000", self.messages)

    def test_a_mixture_follows_its_weights(self):
        inputs = []
        for name, count, weight in (("a", 900, 3), ("b", 100, 1)):
            inputs.append(
                {
                    "input": self.write(
                        f"{name}.jsonl", json_lines({"from": name, "id": i} for i in range(count))
                    ).name,
                    "weight": weight,
                }
            )
        mixed = self.convert(mix={"inputs": inputs})
        self.assertEqual(collections.Counter(record["from"] for record in mixed[:40]), {"a": 30, "b": 10})
        self.assertEqual([record["id"] for record in mixed if record["from"] == "b"], list(range(100)))
        self.assertIn("100 from input 2 until it ran out", self.messages)
        repeated = self.convert(mix={"inputs": inputs, "repeat": True})
        self.assertEqual(collections.Counter(record["from"] for record in repeated), {"a": 900, "b": 300})

    def test_validation_records_are_disjoint_and_stable(self):
        def validation_ids(count):
            self.through(
                [{"id": i, "group": i // 2} for i in range(count)],
                validation={"fraction": 0.2, "field": "group"},
            )
            train, validation = (
                [
                    json.loads(line)["id"]
                    for line in (self.directory / f"out/{split}/part-00000.jsonl").read_text().splitlines()
                ]
                for split in ("train", "validation")
            )
            self.assertEqual(sorted(train + validation), list(range(count)))
            self.assertTrue(all(value ^ 1 in validation for value in validation))
            return validation

        first = validation_ids(1000)
        self.assertTrue(150 < len(first) < 250)
        self.assertEqual(validation_ids(2000)[: len(first)], first)

    def test_equal_batches_get_their_own_results(self):
        results = self.through(
            [{"id": 1}] * 30, {"map_batches": {"python": "steps.py:sample", "batch_size": 1}}
        )
        self.assertEqual(len({record["sample"] for record in results}), 30)

    def test_pools_that_would_wait_for_each_other_are_rejected(self):
        self.write("in.jsonl", '{"id": 1}')
        steps = [
            {"map_batches": {"python": "steps.py:sample", "concurrency": 4}},
            {"map_batches": "steps.py:sample"},
        ]
        self.assertIn("need 5 cpus, but the cluster has 4", self.error(input="in.jsonl", steps=steps))

    def test_an_actor_sees_only_its_gpu(self):
        self.write("in.jsonl", '{"id": 1}')
        pipeline = {
            "input": "in.jsonl",
            "steps": [{"map_batches": {"python": "steps.py:device", "gpus": 1}}],
            "output": {"directory": "out", "format": "jsonl"},
        }
        self.call(
            "troupe",
            "run",
            "--local",
            "--gpus",
            "2",
            "troupe",
            "data",
            "prepare",
            self.write("gpu.yaml", json.dumps(pipeline)),
        )
        self.assertIn(json.loads((self.directory / "out/part-00000.jsonl").read_text())["device"], ("0", "1"))

    def test_many_errors_in_one_block(self):
        self.write("words.txt", "a\n" * 200_000)
        self.assertIn(
            "all records are malformed",
            self.error(
                input="words.txt", max_dropped_fraction=1, steps=[{"map": "steps.py:forgets_to_return"}]
            ),
        )

    def test_python_batches_survive_the_death_of_their_process(self):
        pool = {"python": "steps.py:Numbered", "arguments": {"factor": 3}, "batch_size": 10, "concurrency": 4}
        results = self.through(
            [{"id": i} for i in range(1000)], {"map_batches": pool}, {"filter": {"field": "id", "min": 0}}
        )
        self.assertEqual(
            [(record["id"], record["scaled"]) for record in results], [(i, 3 * i) for i in range(1000)]
        )
        self.assertTrue((self.directory / "killed").exists())
        self.assertGreater(max(record["calls"] for record in results), 1)


class Cpp(PipelineCase):
    def probe(self, *arguments):
        return [json.loads(line) for line in self.call("data_probe", "api", *arguments).stdout.splitlines()]

    def test_functions(self):
        records = [
            {"id": 1, "meta": {"score": 1}, "text": "low"},
            {"id": 2, "text": "no meta"},
            {"id": 3, "meta": {"score": 2}, "text": "a skip b"},
        ]
        *words, report = self.probe("steps", self.write("in.jsonl", json_lines(records)))
        self.assertEqual(words, [{"id": 3, "word": "a!"}, {"id": 3, "word": "b!"}])
        self.assertEqual(
            report,
            {"steps": [["read", 3, 3], ["filter", 3, 1], ["flat_map", 1, 3], ["map", 3, 2]], "line": 2},
        )

    def test_batches_survive_the_death_of_an_actor(self):
        marker = self.directory / "killed"
        results = self.probe(
            "batches", self.write("in.jsonl", json_lines({"id": i} for i in range(1000))), marker
        )
        self.assertEqual(
            [(record["id"], record["scaled"]) for record in results], [(i, 3 * i) for i in range(1000)]
        )
        self.assertEqual([record["size"] for record in results], [32] * 992 + [8] * 8)
        self.assertTrue(marker.exists())
        self.assertGreater(max(record["batches"] for record in results), 1)
        self.assertIn(
            "rejects the id -1",
            self.call(
                "data_probe", "api", "batches", self.write("bad.jsonl", '{"id": -1}'), marker, status=1
            ).stderr,
        )

    def test_a_pipeline_proceeds_while_a_pool_holds_all_cpus(self):
        done = self.call("data_probe", "api", "pool", self.write("in.txt", "abc\nde\n"))
        self.assertEqual(done.stdout, "5\n")
        self.assertIn("hold all CPUs", done.stderr)


if __name__ == "__main__":
    unittest.main()
