"""PyTorch's tensors and modules in Python actors, and the learner of examples/reinforcement."""

import json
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
        self.call(
            sys.executable,
            "-c",
            "import re, torch, troupe\ntroupe.init(num_cpus=2)\n" + textwrap.dedent(script),
        )

    def test_tensors_arrive_equal(self):
        self.check("""
            same = troupe.remote(lambda value: value)
            for size in (0, 6, 90_000):
                base = torch.arange(size).reshape(2, size // 2)
                tensors = [base.to(dtype) for dtype in (torch.bool, torch.int8, torch.float16, torch.bfloat16, torch.float64, torch.complex64)]
                tensors += [base.T, base[:, ::2], base.expand(3, -1, -1), base[:, ::9], base.unfold(0, 1, 1), base.sum(), base.float().requires_grad_(), torch.nn.Parameter(base.float())]
                tensors += [base.reshape(1, 2, -1, 3 if size else 1).to(memory_format=torch.channels_last)] if size else []
                tensors += [base.to(torch.float8_e4m3fn), base.reshape([1] * 12 + [size]), base.to_sparse(), tensors[5].conj(), (1j * tensors[5]).conj().imag]
                for sent, received in zip(tensors, same.remote(tensors).get(), strict=True):
                    torch.testing.assert_close(received, sent, rtol=0, atol=0)
                    assert (type(received), received.requires_grad) == (type(sent), sent.requires_grad)
                    assert sent.is_sparse or received.stride() == sent.stride(), (received.stride(), sent.stride())
        """)

    def test_a_forked_worker_is_like_a_new_one(self):
        script = """
            import json, numpy, os, random, threadpoolctl, torch, troupe

            class Probe:
                def look(self):
                    torch.ones(300, 300) @ torch.ones(300, 300), numpy.ones((300, 300)) @ numpy.ones((300, 300))
                    pools = sorted((pool["internal_api"], pool["num_threads"]) for pool in threadpoolctl.threadpool_info())
                    settings = torch.get_num_threads(), pools, torch.backends.cpu.get_cpu_capability(), os.environ["CUDA_VISIBLE_DEVICES"]
                    is_forked = "libtorch" in open(f"/proc/{os.getppid()}/maps").read()
                    return is_forked, settings, [torch.rand(1, dtype=torch.float64).item(), numpy.random.random(), random.random()]

            troupe.init("local", num_cpus=4, num_gpus=1, preload=PRELOAD)
            options = [{}, {"gpus": 1}, {"cpus": 1}, {"cpus": 2}, {"runtime_env": {"env_vars": {"ATEN_CPU_CAPABILITY": "default"}}}]
            print(json.dumps([*zip(*troupe.get([troupe.remote(Probe, **one).remote().look.remote() for one in options]))]))
        """
        self.env.pop("OMP_NUM_THREADS", None)
        outputs = (
            self.call(sys.executable, "-c", textwrap.dedent(script).replace("PRELOAD", preload))
            for preload in ("None", "[]")
        )
        (are_forked, settings, draws), (are_others_forked, expected, _) = (
            json.loads(output.splitlines()[-1]) for output in outputs
        )
        self.assertEqual((set(are_forked), set(are_others_forked), settings), ({True}, {False}, expected))
        self.assertEqual(len({draw for some in draws for draw in some}), 15)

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
