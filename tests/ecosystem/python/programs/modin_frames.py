"""Modin gives the frames that pandas gives."""

import importlib.util

import modin.pandas
import numpy
import pandas
import ray
from modin.utils import try_cast_to_pandas


def analyze(pd):
    frame = pd.read_csv("sales.csv")
    prices = pd.DataFrame({"item": range(50), "price": numpy.arange(50) * 0.5})
    joined = frame.merge(prices, on="item")
    joined["revenue"] = joined["count"] * joined["price"]
    return [
        joined.groupby("item")["revenue"].sum().to_frame(),
        joined.sort_values("order").reset_index(drop=True),
        frame.describe(),
        frame.fillna(0).map(lambda value: value + 1),
        frame.head(300).T,
    ]


ray.init()
random = numpy.random.default_rng(0)
size = 40_000
pandas.DataFrame(
    {
        "order": random.permutation(size),
        "item": random.integers(50, size=size),
        "count": random.normal(size=size),
    }
).to_csv("sales.csv", index=False)
for actual, expected in zip(analyze(modin.pandas), analyze(pandas), strict=True):
    pandas.testing.assert_frame_equal(try_cast_to_pandas(actual), expected)
if importlib.util.find_spec("pyarrow"):
    dataset = modin.pandas.read_csv("sales.csv").modin.to_ray().drop_columns(["count"])
    frame = try_cast_to_pandas(modin.pandas.io.from_ray(dataset)).reset_index(drop=True)
    pandas.testing.assert_frame_equal(frame, pandas.read_csv("sales.csv").drop(columns="count"))
print("equal")
