"""The services of `serve_asgi` and `serve_composed`. Run as a program, it serves one of them on Ray Serve until SIGUSR1.

On Troupe, the same file is deployed as python_service:app or python_service:chain, and `ray` is troupe.ray."""

import signal
import sys
from typing import Any

from fastapi import FastAPI

app = FastAPI()
# Ray's fastest settings: no log line for each request, and no limit that the load reaches.
OPTIONS: dict[str, Any] = {
    "max_ongoing_requests": 200,
    "ray_actor_options": {"num_cpus": 0},
    "logging_config": {"enable_access_log": False},
}


async def root() -> dict[str, int]:
    return {"answer": 3}


app.add_api_route("/", root)


class Step:
    def __init__(self, following: Any = None) -> None:
        self.following = following

    async def add(self, value: int) -> int:
        return value + 1 if self.following is None else int(await self.following.add.remote(value + 1))

    async def __call__(self, _: object) -> dict[str, int]:
        return {"answer": await self.add(0)}


def chain() -> Any:
    from ray import serve

    step = serve.deployment(**OPTIONS)(Step)
    return step.bind(step.bind(step.bind()))


def main(service: str, port: str) -> None:
    from ray import serve

    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
    serve.start(
        http_options={"host": "127.0.0.1", "port": int(port)}, logging_config=OPTIONS["logging_config"]
    )
    serve.run(
        chain()
        if service == "chain"
        else serve.deployment(**OPTIONS)(serve.ingress(app)(type("Service", (), {}))).bind()
    )
    signal.sigwait({signal.SIGUSR1})
    serve.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
