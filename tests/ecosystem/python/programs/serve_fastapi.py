"""FastAPI as the ingress: routes that are methods, validation, routers, middleware, the lifespan and the OpenAPI schema."""

import contextlib
import json

import ray
import requests
from fastapi import APIRouter, Depends, FastAPI, HTTPException, Request
from fastapi.responses import RedirectResponse
from pydantic import BaseModel
from ray import serve


@contextlib.asynccontextmanager
async def lifespan(application):
    application.state.greeting = "hello"
    yield


app, router = FastAPI(title="Shop", lifespan=lifespan), APIRouter(prefix="/stock")


class Item(BaseModel):
    name: str
    price: float = 1.5


@app.middleware("http")
async def stamp(request, call_next):
    response = await call_next(request)
    response.headers["x-shop"] = "open"
    return response


@router.get("/count")
def count(limit: int = 3):
    return list(range(limit))


def customer(name: str = "nobody"):
    return name.title()


app.include_router(router)


@serve.deployment(num_replicas=2, ray_actor_options={"num_cpus": 0})
@serve.ingress(app)
class Shop:
    def __init__(self, markup):
        self.markup = markup

    @app.get("/")
    def root(self, request: Request, name: str = Depends(customer)):
        return {
            "text": f"{request.app.state.greeting} {name}",
            "path": request.url.path,
            "root": request.scope["root_path"],
            "client": request.client.host,
        }

    @app.post("/items/{number}", status_code=201, tags=["items"])
    async def add(self, number: int, item: Item) -> Item:
        """Adds an item."""
        if number == 0:
            raise HTTPException(404, "no such shelf")
        return Item(name=item.name, price=item.price * self.markup)

    @app.delete("/items/{number}", status_code=204)
    def remove(self, number: int):
        return None

    @app.get("/old")
    def old(self):
        response = RedirectResponse("/shop/")
        response.set_cookie("a", "1")
        response.set_cookie("b", "2")
        return response

    @app.get("/broken")
    def broken(self):
        raise RuntimeError("broken")


def send(method, path, body=None):
    response = requests.request(
        method, f"http://127.0.0.1:8000/shop{path}", json=body, allow_redirects=False, timeout=60
    )
    return [
        response.status_code,
        [response.headers.get(name) for name in ("content-type", "x-shop", "location")],
        response.cookies.get_dict(),
        response.text,
    ]


ray.init(num_cpus=2)
serve.run(Shop.bind(2), route_prefix="/shop")
calls = [
    ("GET", "/?name=ada"),
    ("GET", ""),
    ("POST", "/items/1", {"name": "é"}),
    ("POST", "/items/0", {"name": "a"}),
    ("POST", "/items/x", {}),
    ("DELETE", "/items/1"),
    ("PUT", "/items/1"),
    ("GET", "/stock/count?limit=2"),
    ("GET", "/old"),
    ("GET", "/broken"),
    ("GET", "/none"),
    ("GET", "/docs"),
    ("HEAD", "/docs"),
]
print(
    "result",
    json.dumps(
        {"responses": [send(*call) for call in calls], "schema": json.loads(send("GET", "/openapi.json")[3])}
    ),
)
serve.shutdown()
