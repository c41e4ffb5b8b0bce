"""The results of Python models arrive whole, or the request fails."""

import json
import struct
import unittest

from support import serving

MODEL = """
import collections, dataclasses, numpy as np
Pair = collections.namedtuple("Pair", "label score")
@dataclasses.dataclass
class Box:
    corners: list
def load(directory): return []
def predict(kept, inputs):
    kept.append(inputs.get("x"))
    return eval(inputs["code"][0])
def generate(model, request):
    return eval(request["text_input"])
"""


class Results(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        serving.push("any", {"model.py": MODEL})
        cls.address = serving.deploy(serving.python_config("any"), "--port", "0")

    def predict(self, code, *inputs):
        """Returns the datatype, shape and data of each output, or the status and the error."""
        request = {"inputs": [{"name": "code", "datatype": "BYTES", "shape": [1], "data": [code]}, *inputs]}
        status, text = serving.fetch(self.address + "/infer", request)
        if status != 200:
            return status, json.loads(text)["error"]
        return {
            one["name"]: (one["datatype"], one["shape"], one["data"]) for one in json.loads(text)["outputs"]
        }

    def generate(self, code):
        status, text = serving.fetch(self.address + "/generate", {"text_input": code})
        return (
            {name: value for name, value in json.loads(text).items() if not name.startswith("model_")}
            if status == 200
            else status
        )

    def test_every_part_of_a_result_has_a_name(self):
        one, half = ("INT64", [], [1]), ("FP64", [], [0.5])
        self.assertEqual(self.predict("1, 0.5"), {"output": one, "output_1": half})
        self.assertEqual(self.predict("Pair(1, 0.5)"), {"label": one, "score": half})
        self.assertEqual(
            self.predict("{'a': {'b': 1, 2: Box([3])}}"), {"a.b": one, "a.2.corners": ("INT64", [1], [3])}
        )

    def test_records_and_ragged_lists_become_json(self):
        records = self.predict("[{'label': 'é', 'score': np.float32(0.5), 'sure': True}, None]")["output"]
        self.assertEqual(
            [json.loads(text) for text in records[2]], [{"label": "é", "score": 0.5, "sure": True}, None]
        )
        self.assertEqual(
            self.predict("[np.arange(1), np.arange(2)]"), {"output": ("BYTES", [2], ["[0]", "[0, 1]"])}
        )
        self.assertEqual(
            self.predict("[[{'a': 1}], [{'a': 2}]]"), {"output": ("BYTES", [2, 1], ['{"a": 1}', '{"a": 2}'])}
        )

    def test_special_arrays_keep_their_values(self):
        self.assertEqual(self.predict("np.ma.array([1.0, 2.0], mask=[0, 1])")["output"][2], [1, None])
        self.assertEqual(self.predict("np.array([1, 2], object)")["output"], ("INT64", [2], [1, 2]))
        self.assertEqual(self.predict("np.array([1, 2], '>i4')")["output"], ("INT32", [2], [1, 2]))
        self.assertEqual(self.predict("np.array(['2026-01-02'], 'M8[D]')")["output"][2], ["2026-01-02"])

    def test_missing_and_large_elements_do_not_change_the_others(self):
        self.assertEqual(self.predict("['a', None]")["output"], ("BYTES", [2], ["a", "null"]))
        self.assertEqual(self.predict("[0.5, None]")["output"], ("FP64", [2], [0.5, None]))
        self.assertEqual(self.predict("[2**63 + 1, 1]")["output"], ("UINT64", [2], [2**63 + 1, 1]))
        self.assertEqual(self.predict("[2**63 + 1, -1]")["output"], ("BYTES", [2], [str(2**63 + 1), "-1"]))

    def test_a_result_that_has_no_encoding_is_the_fault_of_the_model(self):
        for code in (
            "object()",
            "[{'a': {1, 2}}]",
            "np.array([1j])",
            "{'a.b': 1, 'a': {'b': 2}}",
            "[{'a': b'\\xff'}]",
            "chr(0xd800)",
        ):
            self.assertEqual(self.predict(code)[0], 500, code)

    def test_a_model_keeps_its_inputs(self):
        for value in (1, 2, 3):
            result = self.predict(
                "np.concatenate(kept[-3:]) if inputs['x'] == 3 else 0",
                {"name": "x", "datatype": "INT8", "shape": [1], "data": [value]},
            )
        self.assertEqual(result["output"][2], [1, 2, 3])

    def test_missing_values_and_infinities_arrive(self):
        numbers = {
            "name": "x",
            "datatype": "FP32",
            "shape": [4],
            "data": [None, float("nan"), float("-inf"), 1],
        }
        self.assertEqual(
            self.predict("[str(x) for x in inputs['x']] + ['NaN']", numbers)["output"][2],
            ["nan", "nan", "-inf", "1.0", "NaN"],
        )
        self.assertEqual(self.predict("-inputs['x']", numbers)["output"][2], [None, None, "Infinity", -1])

    def test_bf16_is_widened(self):
        inputs = [
            {"name": "code", "datatype": "BYTES", "shape": [1], "data": ["inputs['x']"]},
            {"name": "x", "datatype": "BF16", "shape": [1], "parameters": {"binary_data_size": 2}},
        ]
        header = json.dumps({"inputs": inputs}).encode()
        response = serving.fetch(
            self.address + "/infer",
            header + struct.pack("<f", -1.5)[2:],
            **{"Inference-Header-Content-Length": str(len(header))},
        )
        self.assertIn('"datatype":"FP32","shape":[1],"data":[-1.5]', response[1])

    def test_generation_takes_any_form_of_text(self):
        for code in (
            "'héllo'",
            "{'text_output': 'héllo'}",
            "[b'h\\xc3', b'\\xa9llo']",
            "iter(['hé', {'text_output': 'llo'}])",
        ):
            self.assertEqual(self.generate(code), {"text_output": "héllo"}, code)
        chunks = (
            "[{'text_output': 'a', 'logprob': -1}, {'text_output': 'b', 'logprob': -2, 'finish': 'stop'}]"
        )
        self.assertEqual(self.generate(chunks), {"text_output": "ab", "logprob": [-1, -2], "finish": "stop"})
        for code in ("None", "[['a']]", "[b'\\xc3']", "{'text_output': ['a']}"):
            self.assertEqual(self.generate(code), 500, code)


if __name__ == "__main__":
    unittest.main()
