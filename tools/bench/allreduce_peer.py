"""Usage: allreduce_peer.py STORE HOST RANK SIZE COUNT ROUNDS.

Runs one rank of an all-reduce with PyTorch's Gloo backend, and prints its operations per second.
"""

import sys
import time

import torch
import torch.distributed as dist


def main() -> None:
    store, host = sys.argv[1:3]
    rank, size, count, rounds = map(int, sys.argv[3:])
    torch.set_num_threads(1)
    options = dist.ProcessGroupGloo._Options()
    options._devices = [dist.ProcessGroupGloo.create_device(hostname=host)]
    group = dist.ProcessGroupGloo(dist.FileStore(store, size), rank, size, options)
    values = torch.zeros(count)
    for _ in range(max(rounds // 10, 1)):
        group.allreduce([values]).wait()
    begin = time.perf_counter()
    for _ in range(rounds):
        group.allreduce([values]).wait()
    print(rounds / (time.perf_counter() - begin))
    group.barrier().wait()


if __name__ == "__main__":
    main()
