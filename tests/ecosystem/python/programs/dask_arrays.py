"""Dask's arrays have the same values with Ray's scheduler and with the synchronous one."""

import dask.array
import numpy
import ray
from ray.util.dask import enable_dask_on_ray

ray.init()
matrix = dask.array.random.default_rng(0).normal(size=(600, 600), chunks=200)
product = (matrix @ matrix.T).sum(axis=0)
expected = product.compute(scheduler="synchronous")
with enable_dask_on_ray():
    numpy.testing.assert_allclose(product.compute(), expected)
print("equal")
