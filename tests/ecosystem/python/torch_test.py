"""PyTorch's tensors and modules in Python actors, and the learner of examples/reinforcement."""

import shutil
import sys
import textwrap
from pathlib import Path

from support import TOP
from support.ecosystem import EcosystemCase


class Torch(EcosystemCase):
    def setUp(self):
        super().setUp()
        self.env["PYTHONPATH"] = str(Path(shutil.which("troupe")).parents[1] / "python")

    def check(self, script):
        self.call(sys.executable, "-c", "import re, torch, troupe\ntroupe.init(num_cpus=2)\n" + textwrap.dedent(script))

    def test_tensors_arrive_equal(self):
        self.check("""
            same = troupe.remote(lambda value: value)
            for size in (0, 6, 60_000):
                base = torch.arange(size).reshape(2, size // 2)
                tensors = [base.to(dtype) for dtype in (torch.bool, torch.int8, torch.float16, torch.bfloat16, torch.float64, torch.complex64)]
                tensors += [base.T, base[:, ::2], base.expand(3, -1, -1), base.sum(), base.float().requires_grad_(), torch.nn.Parameter(base.float())]
                tensors += [base.to_sparse(), tensors[5].conj(), (1j * tensors[5]).conj().imag]
                for sent, received in zip(tensors, same.remote(tensors).get(), strict=True):
                    torch.testing.assert_close(received, sent, rtol=0, atol=0)
                    assert (type(received), received.requires_grad) == (type(sent), sent.requires_grad)
        """)

    def test_a_reader_shares_a_tensor_and_cannot_change_it_for_others(self):
        self.check("""
            def private_mebibytes():
                return int(re.search(r"RssAnon:\\s*(\\d+)", open("/proc/self/status").read())[1]) >> 10

            @troupe.remote
            def read_and_write(refs):
                torch.ones(1 << 16).sum()
                before = private_mebibytes()
                tensor = refs[0].get()
                total = tensor.sum().item()
                growth = private_mebibytes() - before
                return total, growth < 16, tensor.zero_().sum().item()

            ref = troupe.put(torch.ones(1 << 24))
            assert [read_and_write.remote([ref]).get() for _ in range(2)] == [(1 << 24, True, 0)] * 2
        """)

    def test_ranks_train_a_module_like_one_process(self):
        self.check("""
            def step(model, inputs, average=lambda gradient: None):
                model(inputs).square().mean().backward()
                for parameter in model.parameters():
                    average(parameter.grad)
                torch.optim.SGD(model.parameters(), 0.1).step()
                return model.state_dict()

            @troupe.remote
            class Rank:
                def step(self, group, model, inputs):
                    group.join()
                    return step(model, inputs.chunk(2)[group.rank], lambda gradient: group.all_reduce(gradient, "average"))

            model, inputs, ranks = torch.nn.Linear(200, 200), torch.randn(8, 200), [Rank.remote(), Rank.remote()]
            group, stored = troupe.make_group(ranks), troupe.put(model)
            torch.testing.assert_close(troupe.get([rank.step.remote(group, stored, inputs) for rank in ranks]), [step(model, inputs)] * 2)
        """)

    def test_the_learner_solves_cartpole(self):
        self.assertIn(", solved", self.call(sys.executable, TOP / "examples/reinforcement/learner.py"))
