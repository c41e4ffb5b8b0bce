"""Hamilton's graph adapter and task executor for Ray give the results of its serial driver."""

import sys

import pandas
import ray
from hamilton import base, driver
from hamilton.execution.executors import SynchronousLocalTaskExecutor
from hamilton.function_modifiers.metadata import ray_remote_options
from hamilton.htypes import Collect, Parallelizable
from hamilton.plugins import h_ray


def spend(days: int) -> pandas.Series:
    return pandas.Series(range(days)) * 2.5


@ray_remote_options(resources={"first": 1})
def average(spend: pandas.Series) -> pandas.Series:
    return spend.rolling(3).mean()


@ray_remote_options(resources={"second": 1})
def deviation(spend: pandas.Series, average: pandas.Series) -> pandas.Series:
    return spend - average


def day(days: int) -> Parallelizable[int]:
    yield from range(days // 5000)


def square(day: int) -> int:
    return day * day


def squares(square: Collect[int]) -> list:
    return sorted(square)


ray.init()
inputs, outputs = {"days": 30_000}, ["average", "deviation"]
module = sys.modules[__name__]
distributed = driver.Driver({}, module, adapter=h_ray.RayGraphAdapter(base.PandasDataFrameResult()))
pandas.testing.assert_frame_equal(
    distributed.execute(outputs, inputs=inputs), driver.Driver({}, module).execute(outputs, inputs=inputs)
)
ray.shutdown()  # The task executor connects by itself.
builder = driver.Builder().enable_dynamic_execution(allow_experimental_mode=True).with_modules(module)
results = [
    builder.copy().with_remote_executor(executor).build().execute(["squares"], inputs=inputs)
    for executor in (h_ray.RayTaskExecutor(), SynchronousLocalTaskExecutor())
]
assert results == [{"squares": [0, 1, 4, 9, 16, 25]}] * 2, results
print("equal")
