"""Many models in the replicas of one deployment."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
from collections.abc import Callable
from typing import Any

from .._runs import check_count


def multiplexed(func: Callable[..., Any] | None = None, max_num_models_per_replica: int = 3) -> Any:
    """Lets a replica serve many models.

    The async function loads a model by its id. Each replica keeps those that it has used last. Requests are not routed by model."""
    if func is None:
        return functools.partial(multiplexed, max_num_models_per_replica=max_num_models_per_replica)
    if not inspect.iscoroutinefunction(func):
        raise TypeError(f"@serve.multiplexed needs a function that is defined with `async def`, got {func!r}")
    check_count(
        "max_num_models_per_replica", 1 if max_num_models_per_replica == -1 else max_num_models_per_replica, 1
    )
    loader = func
    models: dict[str, asyncio.Future[Any]] = {}  # The one that was used last comes last.

    @functools.wraps(func)
    async def load(*args: Any) -> Any:
        if not isinstance(model_id := args[-1], str) or not model_id:
            raise ValueError(f"the id of a model must be a string that is not empty, got {model_id!r}")
        known = models.pop(model_id, None)
        if known is None or (known.done() and (known.cancelled() or known.exception() is not None)):
            if len(models) == max_num_models_per_replica:
                del models[next(iter(models))]
            known = contextvars.Context().run(
                asyncio.ensure_future, loader(*args)
            )  # Other requests wait for it too.
        models[model_id] = known
        return await asyncio.shield(known)

    return load
