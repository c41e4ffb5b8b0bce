"""A worker group of verl splits a batch between two nodes, whose ranks find each other for a collective."""

import ray
import torch
from verl import DataProto
from verl.single_controller.base import Worker
from verl.single_controller.base.decorator import Dispatch, register
from verl.single_controller.ray import RayClassWithInitArgs, RayResourcePool, RayWorkerGroup
from verl.single_controller.ray.base import create_colocated_worker_cls


@ray.remote
class Scaler(Worker):
    def __init__(self, factor):
        super().__init__()
        self.factor = factor

    @register(Dispatch.ONE_TO_ALL)
    def join(self):
        torch.distributed.init_process_group("gloo")
        return self.rank, ray.util.get_node_ip_address()

    @register(Dispatch.DP_COMPUTE_PROTO)
    def normalize(self, data):
        total = data.batch["x"].sum()
        torch.distributed.all_reduce(total)
        return DataProto.from_dict({"y": self.factor * data.batch["x"] / total})


ray.init()
pool = RayResourcePool([1, 1], use_gpu=False, max_colocate_count=2)
colocated = create_colocated_worker_cls(
    {"double": RayClassWithInitArgs(Scaler, 2), "triple": RayClassWithInitArgs(Scaler, 3)}
)
whole = RayWorkerGroup(pool, colocated, device_name="cpu")
groups = whole.spawn(["double", "triple"])
assert groups["double"].join() == list(enumerate(sorted(node["NodeManagerAddress"] for node in ray.nodes())))
x = torch.arange(40_000.0, dtype=torch.float64).reshape(8, -1)
for name, factor in (("double", 2), ("triple", 3)):
    torch.testing.assert_close(
        groups[name].normalize(DataProto.from_dict({"x": x})).batch["y"], factor * x / x.sum()
    )
assert all(whole._is_worker_alive(worker) for worker in whole.workers)
print("equal")
