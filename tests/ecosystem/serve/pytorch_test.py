"""Files of torch.export, compared with PyTorch."""

import numpy as np

from support.ecosystem import needs_model, slow

from . import gateway


@slow
class Exported(gateway.GatewayCase):
    @needs_model("microsoft/resnet-50")
    def test_resnet(self):
        import torch
        import transformers

        torch.set_num_threads(1)
        network = transformers.AutoModelForImageClassification.from_pretrained("microsoft/resnet-50").eval()
        program = torch.export.export(
            network, (torch.zeros(2, 3, 224, 224),), dynamic_shapes=({0: torch.export.Dim("batch")},)
        )
        torch.export.save(program, self.work / "resnet.pt2")
        self.assertIn("recognized resnet.pt2 as pt2", self.deploy(self.work / "resnet.pt2", "cpus: 1"))
        described = self.http.get_model_metadata("m")
        self.assertEqual(
            described["inputs"], [{"name": "pixel_values", "datatype": "FP32", "shape": [-1, 3, 224, 224]}]
        )
        self.assertEqual(described["outputs"], [{"name": "logits", "datatype": "FP32", "shape": [-1, 1000]}])
        for rows in (1, 3):
            images = torch.randn(rows, 3, 224, 224)
            self.assert_serves(
                {"pixel_values": images.numpy()}, {"logits": network(images).logits.detach().numpy()}
            )
        self.assert_rejects({"pixel_values": np.zeros((1, 3, 100, 100), np.float32)}, "224")

    def test_the_training_mode_is_reported(self):
        import torch

        torch.export.save(torch.export.export(torch.nn.Dropout(), (torch.ones(2),)), self.work / "net.pt2")
        self.assertIn("net.pt2 runs dropout in training mode", self.deploy(self.work / "net.pt2"))

    def test_nested_arguments_and_results_beside_a_checkpoint(self):
        import torch

        class Ranker(torch.nn.Module):
            def __init__(self):
                super().__init__()
                self.table = torch.nn.Embedding(10, 4)

            def forward(self, query, items, *, normalize):
                scores = self.table(items["ids"]) @ query + items["bias"]
                top = scores.topk(2)
                return {
                    "scores": scores.softmax(0) if normalize else scores,
                    "top": {"ids": top.indices, "both": [top.values, scores.sum()]},
                }

        torch.set_num_threads(1)
        ranker, count = Ranker(), {0: torch.export.Dim("count", min=2)}
        example = (torch.ones(4), {"ids": torch.arange(3), "bias": torch.zeros(3)})
        shapes = {"query": None, "items": {"ids": count, "bias": count}, "normalize": None}
        directory = self.work / "run"
        directory.mkdir()
        torch.export.save(
            torch.export.export(ranker, example, {"normalize": True}, dynamic_shapes=shapes),
            directory / "ranker.pt2",
        )
        torch.save(ranker.state_dict(), directory / "best.pt")
        (directory / "train.py").write_text("raise SystemExit('this is not the model')")
        self.deploy(directory, "ignore: best.pt")
        query, ids, bias = torch.randn(4), torch.tensor([9, 1, 4, 2, 7]), torch.randn(5)
        with torch.no_grad():
            result = ranker(query, {"ids": ids, "bias": bias}, normalize=True)
        inputs = {"query": query.numpy(), "items_ids": ids.numpy(), "items_bias": bias.numpy()}
        top = result["top"]
        self.assert_serves(
            inputs,
            {
                "scores": result["scores"],
                "top.ids": top["ids"],
                "top.both.0": top["both"][0],
                "top.both.1": top["both"][1],
            },
        )
        self.assert_rejects({**inputs, "items_ids": ids.numpy() + 10}, "out of range")
        self.assertIn("export the model with torch.export.save", self.deploy(directory / "best.pt", status=1))
