"""Distributed datasets in Arrow's columns, with the names of Ray Data. It needs pyarrow: `pip install 'troupe-cluster[data]'`.

    import troupe.data

    troupe.data.read_images("photos/").map_batches(Classifier, concurrency=2, batch_size=32).write_parquet("labels/")

A dataset is lazy and immutable. It runs when it is consumed, keeps the order of its rows, and streams, so it can be larger than memory."""

import importlib.util as _util

from .._ray_import import FINDER as _FINDER

if (
    _util.find_spec("pyarrow") is None and not _FINDER.answers_ray
):  # Libraries such as Modin import ray.data without using it.
    raise ModuleNotFoundError(
        "troupe.data needs the package pyarrow; run `pip install 'troupe-cluster[data]'`", name="pyarrow"
    )

from . import aggregate, datasource, expressions
from ._engine import Schema
from ._functions import ActorPoolStrategy, TaskPoolStrategy
from ._outputs import SaveMode
from ._sources import (
    from_arrow,
    from_arrow_refs,
    from_huggingface,
    from_items,
    from_numpy,
    from_numpy_refs,
    from_pandas,
    from_pandas_refs,
    from_torch,
    range,
    range_tensor,
    read_audio,
    read_binary_files,
    read_csv,
    read_hub,
    read_images,
    read_json,
    read_parquet,
    read_text,
)
from .context import DataContext, ExecutionOptions, ExecutionResources
from .dataset import Dataset, MaterializedDataset
from .datasource import FileShuffleConfig
from .grouped_data import GroupedData
from .iterator import DataIterator

__all__ = [
    "ActorPoolStrategy",
    "DataContext",
    "DataIterator",
    "Dataset",
    "ExecutionOptions",
    "ExecutionResources",
    "FileShuffleConfig",
    "GroupedData",
    "MaterializedDataset",
    "SaveMode",
    "Schema",
    "TaskPoolStrategy",
    "aggregate",
    "datasource",
    "expressions",
    "from_arrow",
    "from_arrow_refs",
    "from_huggingface",
    "from_items",
    "from_numpy",
    "from_numpy_refs",
    "from_pandas",
    "from_pandas_refs",
    "from_torch",
    "range",
    "range_tensor",
    "read_audio",
    "read_binary_files",
    "read_csv",
    "read_hub",
    "read_images",
    "read_json",
    "read_parquet",
    "read_text",
]
