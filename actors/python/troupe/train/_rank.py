"""The Python side of a rank. native/bind_train.cpp calls listen() and run() on the main thread of its process."""

from __future__ import annotations

import os
import pickle
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable

import cloudpickle
import torch.distributed

from .. import _native, _worker
from ..exceptions import TroupeError, _pack
from ._session import TrainContext, Work, running
from .torch import get_device

_TICKS_PER_BEAT = 8

_listeners: list[socket.socket] = []


def listen(address: str, interface: str) -> int:
    """Returns the port of the store through which the ranks meet, should this be the first of them."""
    if interface:
        os.environ.setdefault("GLOO_SOCKET_IFNAME", interface)
        os.environ.setdefault("NCCL_SOCKET_IFNAME", f"={interface}")
    family, *_, place = socket.getaddrinfo(address, 0, type=socket.SOCK_STREAM)[0]
    _listeners.append(socket.create_server(place, family=family, backlog=socket.SOMAXCONN))
    return int(_listeners[0].getsockname()[1])


class _Heartbeat:
    """Tells the driver how many collectives this rank has entered. That shows it which ranks wait for which."""

    def __init__(self, link: _native.RankLink) -> None:
        self._link = link
        self._count = 0
        self._offset_ms = 0.0  # Of the clock that all ranks share.
        threading.Thread(target=self._beat, name="heartbeat", daemon=True).start()

    def _clock_ms(self) -> float:
        return time.monotonic() * 1000 + self._offset_ms

    def sample(self) -> tuple[int, int]:
        if group := torch.distributed.group.WORLD:  # The loop may have destroyed it.
            self._count = max(self._count, group._get_sequence_number_for_group())
        return round(self._clock_ms() / _native.tick_ms), self._count

    def _beat(self) -> None:
        samples: list[tuple[int, int]] = []
        while True:
            is_still = samples and samples[0][1] == samples[-1][1]
            stack = (
                _own_frames(
                    traceback.extract_stack(sys._current_frames()[threading.main_thread().ident or 0])
                )
                if is_still
                else ""
            )
            try:
                directive = self._link.beat(running[0].next_report if running else 0, samples, stack)
            except TroupeError:
                os._exit(1)  # The attempt is over.
            self._offset_ms = directive.clock_ms - time.monotonic() * 1000
            for context in running:
                context.wants_checkpoint = directive.wants_checkpoint
            samples = []
            for _ in range(_TICKS_PER_BEAT):
                time.sleep((_native.tick_ms - self._clock_ms() % _native.tick_ms) / 1000)
                samples.append(self.sample())


def _printable(text: str) -> str:
    return text.encode(errors="backslashreplace").decode().rstrip()


def _own_frames(frames: traceback.StackSummary) -> str:
    return _printable(
        "".join(
            traceback.format_list(
                [
                    frame
                    for frame in frames
                    if os.path.isfile(frame.filename) and frame.filename not in (__file__, _worker.__file__)
                ]
            )
        )
    )


def _set_variables(own: _native.RankAssignment) -> list[int]:
    """Returns the indices of this rank's GPUs. It precedes the user's imports, which may initialize CUDA."""
    numbers = {
        "RANK": own.rank,
        "WORLD_SIZE": own.ranks,
        "LOCAL_RANK": own.local_rank,
        "LOCAL_WORLD_SIZE": own.local_ranks,
        "NODE_RANK": own.node_rank,
    }
    os.environ.update(
        {name: str(number) for name, number in numbers.items()},
        MASTER_ADDR=own.first_address,
        MASTER_PORT=str(own.first_port),
    )
    visible = list(dict.fromkeys(filter(None, own.gpus_of_node.split(","))))
    gpus = [visible.index(gpu) for gpu in os.environ.get("CUDA_VISIBLE_DEVICES", "").split(",") if gpu]
    if gpus:
        os.environ["CUDA_VISIBLE_DEVICES"] = ",".join(visible)
        torch.cuda.set_device(gpus[0])
    return gpus


def _join_group(context: TrainContext) -> None:
    own, config, timeout = context.assignment, context.work.torch_config, context.collective_timeout
    os.environ["ACCELERATE_TORCH_DEVICE"] = str(get_device())
    with _listeners.pop() as listener:
        descriptor = listener.detach() if own.rank == 0 else None
    store = torch.distributed.TCPStore(
        own.first_address,
        own.first_port,
        own.ranks,
        own.rank == 0,
        timeout,
        wait_for_workers=False,
        master_listen_fd=descriptor,
    )
    torch.distributed.init_process_group(
        config.backend or ("nccl" if context.gpus else "gloo"),
        store=store,
        rank=own.rank,
        world_size=own.ranks,
        timeout=timeout,
    )


def _call(link: _native.RankLink, load: Callable[[], Work]) -> bytes:
    gpus = _set_variables(link.assignment)
    context = TrainContext(link, load())
    context.gpus = gpus
    running.append(context)
    _join_group(context)
    try:
        value = context.work.loop()
    except SystemExit as request:
        if request.code not in (None, 0):
            raise RuntimeError(f"the training loop called sys.exit({request.code!r})") from request
        value = None
    context.finish_upload()
    return bytes(cloudpickle.dumps(value if link.assignment.rank == 0 else None))


def run(link: _native.RankLink, load: Callable[[], Work]) -> bool:
    """It does not return: the connections of this rank must stay open, or its peers would fail too and hide the first cause."""
    heartbeat = _Heartbeat(link)
    try:
        text, may_follow_a_peer, value = "", False, _call(link, load)
    except BaseException as error:
        while (
            (frames := error.__traceback__)
            and frames.tb_next
            and frames.tb_frame.f_code.co_filename == __file__
        ):
            error.__traceback__ = frames.tb_next
        text, may_follow_a_peer, value = (
            _printable("".join(traceback.format_exception(error))),
            isinstance(error, RuntimeError),
            pickle.dumps(_pack(error)),
        )
    sys.stdout.flush()
    link.end(running[0].next_report if running else 0, heartbeat.sample(), text, may_follow_a_peer, value)
    return threading.Event().wait()
