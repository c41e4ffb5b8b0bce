"""Concurrency groups: each has its own threads or event loop, so its calls never wait for those of another group."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable
from typing import Any

from . import _native
from ._options import GROUP_KEYWORD
from ._runners import Items, LoopRunner, Runner, ThreadRunner, Work


class _LimitedLoop(LoopRunner):
    def __init__(self, limit: int) -> None:
        super().__init__()
        self.slots = asyncio.Semaphore(limit)

    def call(
        self,
        method: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        reply: _native.Reply | None,
    ) -> Work:
        async def run() -> Any:
            async with self.slots:
                result = method(*args, **kwargs)
                return (
                    await result
                    if inspect.isawaitable(result) and not isinstance(result, _native.ObjectRef)
                    else result
                )

        return super().call(run, (), {}, reply)


class GroupRunner(Runner):
    """`limits` has the concurrency of each group. The group of the other methods has no name."""

    def __init__(self, limits: dict[str, int], is_async: bool) -> None:
        self.runners: dict[str, Runner] = {
            name: _LimitedLoop(limit) if is_async else ThreadRunner(limit) for name, limit in limits.items()
        }

    def runner_of(self, method: Callable[..., Any], kwargs: dict[str, Any]) -> Runner:
        return self.runners[
            kwargs.pop(GROUP_KEYWORD, getattr(method, "_troupe_options", {}).get("concurrency_group", ""))
        ]

    def construct(self, make: Callable[[], Any]) -> Any:
        return self.runners[""].construct(make)

    def call(
        self,
        method: Callable[..., Any],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        reply: _native.Reply | None,
    ) -> Work:
        return self.runner_of(method, kwargs).call(method, args, kwargs, reply)

    def stream(self, method: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Items:
        return self.runner_of(method, kwargs).stream(method, args, kwargs)
