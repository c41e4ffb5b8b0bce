"""The algorithm of examples/sort on Ray's tasks, for `tools/bench/shuffle`.

Usage: shuffle_peer.py MEBIBYTES PARTITIONS NODES CPUS_PER_NODE STORE_BYTES. It prints the seconds of the sort."""

import sys
import time
from typing import Any

import numpy
import ray
from ray.cluster_utils import Cluster

WORDS = 12  # A record is a key and a payload.
Records = numpy.typing.NDArray[numpy.uint64]


def split(part: int, count: int, ranges: int) -> list[Records]:
    keys = numpy.random.default_rng(part).integers(0, 2**64, count, numpy.uint64)
    buckets = ((keys >> numpy.uint64(32)) * numpy.uint64(ranges) >> numpy.uint64(32)).astype(numpy.uint16)
    order = numpy.argsort(buckets, kind="stable")
    records = numpy.zeros((count, WORDS), numpy.uint64)
    records[:, 0], records[:, 1] = keys[order], order
    return numpy.split(records, numpy.cumsum(numpy.bincount(buckets, minlength=ranges))[:-1])


def merge(*blocks: Records) -> Records:
    records = numpy.concatenate(blocks)
    return records.take(numpy.argsort(records[:, 0]), axis=0)


def sort(mebibytes: int, parts: int) -> None:
    count = (mebibytes << 20) // (8 * WORDS) // parts
    remote_split: Any = ray.remote(num_returns=parts)(split)
    remote_merge: Any = ray.remote(merge)
    blocks = [remote_split.remote(part, count, parts) for part in range(parts)]
    results = [remote_merge.remote(*column) for column in zip(*blocks, strict=True)]
    total, previous = 0, 0
    while results:
        keys = ray.get(results.pop(0))[:, 0]
        if keys[0] < previous or (keys[1:] < keys[:-1]).any():
            sys.exit("the result is not sorted")
        total, previous = total + len(keys), keys[-1]
    if total != count * parts:
        sys.exit(f"the result has {total} records instead of {count * parts}")


def main() -> None:
    mebibytes, parts, nodes, cpus, store = map(int, sys.argv[1:6])
    cluster = Cluster()
    for _ in range(nodes):
        cluster.add_node(num_cpus=cpus, object_store_memory=store, include_dashboard=False)
    ray.init(address=cluster.address)
    try:
        sort(8, 2 * nodes * cpus)  # The workers start and import NumPy.
        begin = time.perf_counter()
        sort(mebibytes, parts)
        print(f"seconds {time.perf_counter() - begin}", flush=True)
    finally:
        ray.shutdown()
        cluster.shutdown()


if __name__ == "__main__":
    main()
