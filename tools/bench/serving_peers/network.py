"""The network of `digits`, 64-64-10, as people write it for Python servers."""

import numpy as np
from numpy.typing import NDArray

random = np.random.default_rng(1)
WEIGHTS = [random.normal(size=shape).astype(np.float32) for shape in ((64, 64), (64, 10))]


def scores(pixels: NDArray[np.float32]) -> NDArray[np.float32]:
    result: NDArray[np.float32] = np.maximum(pixels @ WEIGHTS[0], 0) @ WEIGHTS[1]
    return result
