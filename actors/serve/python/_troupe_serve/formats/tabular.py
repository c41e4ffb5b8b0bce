"""Estimators with the interface of scikit-learn, and the boosters of XGBoost."""

from __future__ import annotations

import importlib
import json
import pathlib
import pickle
import sys
from typing import Any

import numpy as np

from ..environment import require
from ..tensors import Array
from .library import LibraryModel, check_names, decode, widen


def first_step(estimator: Any) -> Any:
    if hasattr(estimator, "best_estimator_"):
        return first_step(estimator.best_estimator_)
    steps = getattr(estimator, "steps", None) or getattr(estimator, "transformer_list", None)
    return first_step(steps[0][1]) if isinstance(steps, (list, tuple)) else estimator


def reads_documents(estimator: Any) -> bool:
    return hasattr(first_step(estimator), "build_analyzer")


def text_columns(estimator: Any, columns: list[str]) -> set[str]:
    """Returns the columns that the estimator is known to read as text. They are only used to describe the model."""
    step = first_step(estimator)
    found: set[str] = set()
    for _, transformer, selected in getattr(step, "transformers_", []):
        keys = [selected] if isinstance(selected, (str, int)) else selected
        if isinstance(keys, (list, tuple)) or getattr(keys, "ndim", 0) == 1:
            found |= text_columns(transformer, [key if isinstance(key, str) else columns[int(key)] for key in keys])
    if reads_documents(step):
        return set(columns)
    fitted = getattr(step, "categories_", getattr(step, "statistics_", []))
    return found | {name for name, values in zip(columns, fitted) if any(isinstance(value, str) for value in np.ravel(values))}


class TableModel(LibraryModel):
    """Takes a matrix named `input`. A model that was fitted on named columns also takes one input per column."""

    def __init__(self, columns: list[str], width: int, datatype: str, texts: set[str]) -> None:
        self.columns, self.datatype = columns, datatype
        self.INPUTS = {name: ("BYTES" if name in texts else datatype, [-1]) for name in columns} or {"input": (datatype, [-1, width])}

    def to_library(self, name: str, array: Array) -> Array:
        return decode(name, array, missing=np.nan) if array.dtype.kind == "O" else widen(array, self.datatype)

    def read_table(self, inputs: dict[str, Array]) -> Any:
        """Returns a matrix, or a dictionary of columns if the model knows their names."""
        if not self.columns or (list(inputs) == ["input"] and self.columns != ["input"]):
            check_names(inputs, ["input"])
            matrix = self.to_library("input", inputs["input"])
            if not self.columns:
                return matrix
            if matrix.ndim != 2 or matrix.shape[1] != len(self.columns):
                raise ValueError(f"input must have the shape [-1,{len(self.columns)}], got {list(matrix.shape)}")
            return dict(zip(self.columns, matrix.T))
        check_names(inputs, self.columns)
        for name, array in inputs.items():
            if array.ndim == 0 or array.shape[1:] not in ((), (1,)):
                raise ValueError(f"column {name} must have the shape [-1] or [-1,1], got {list(array.shape)}")
        return {name: self.to_library(name, inputs[name].reshape(-1)) for name in self.columns}


def as_table(columns: dict[str, Array]) -> Any:
    try:
        return importlib.import_module("pandas").DataFrame(columns)
    except ImportError:  # Many estimators also take a matrix, and the others say that they do not.
        return np.column_stack(list(columns.values()))


def categorical_columns(booster: Any) -> set[str]:
    return {name for name, kind in zip(booster.feature_names or [], booster.feature_types or []) if kind == "c"}


def string_categories(booster: Any) -> set[str]:
    """Returns the categorical columns whose categories are not integers."""
    if not (names := categorical_columns(booster)):
        return set()
    trees = json.loads(booster.save_raw("json"))["learner"]["gradient_booster"]
    encodings = trees.get("gbtree", trees)["model"].get("cats", {}).get("enc", [])
    return names - {name for name, encoding in zip(booster.feature_names, encodings) if "offsets" not in encoding}


def with_categories(table: Any, booster: Any) -> Any:
    """XGBoost reads categorical features from columns of the dtype `category`."""
    names = categorical_columns(booster)
    if not names:
        return table
    pandas = require("pandas")
    if not hasattr(booster, "get_categories") or booster.get_categories().empty():
        raise ValueError("the model does not store its categories; save it with XGBoost 3.1 or later, or encode them in a model.py")
    for name in names:
        column = table[name]
        if column.dtype.kind == "f":  # The categories of XGBoost are strings or integers.
            categories = pandas.Index(column.dropna().unique()).astype("int64")
            if not column.dropna().isin(categories).all():
                raise ValueError(f"column {name} is categorical, so it must contain strings or integers")
            table[name] = pandas.Categorical.from_codes(categories.get_indexer(column), categories)
        else:
            table[name] = column.astype("category")
    return table


class Estimator(TableModel):
    def __init__(self, estimator: Any) -> None:
        self.estimator = estimator
        self.booster = estimator.get_booster() if hasattr(estimator, "get_booster") else None
        columns = [str(name) for name in getattr(estimator, "feature_names_in_", [])]
        texts = text_columns(estimator, columns) if self.booster is None else string_categories(self.booster)
        width = estimator.num_feature() if hasattr(estimator, "num_feature") else getattr(estimator, "n_features_in_", -1)
        super().__init__(columns, width, "FP64", texts)
        if reads_documents(estimator):
            self.INPUTS = {"input": ("BYTES", [-1])}

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        if reads_documents(self.estimator):  # The vectorizers decode bytes themselves.
            check_names(inputs, ["input"])
            table = inputs["input"]
            if table.dtype.kind != "O" or table.ndim != 1:
                raise ValueError(f"input must be BYTES with the shape [-1], got {table.dtype} with the shape {list(table.shape)}")
        elif isinstance(table := self.read_table(inputs), dict):
            table = as_table(table) if self.booster is None else with_categories(as_table(table), self.booster)
        try:
            outputs = {"output": (getattr(self.estimator, "predict", None) or self.estimator.transform)(table)}
            if hasattr(self.estimator, "predict_proba"):
                outputs["probabilities"] = self.estimator.predict_proba(table)
        except TypeError as error:  # For example, numbers in a column of strings.
            raise ValueError(str(error)) from error
        # A classifier with several targets returns a list of matrices.
        if isinstance(matrices := outputs.get("probabilities"), list) and len({np.shape(matrix) for matrix in matrices}) > 1:
            outputs["probabilities"] = dict(enumerate(matrices))
        return outputs


class Booster(TableModel):
    def __init__(self, booster: Any) -> None:
        self.booster = booster
        super().__init__(list(booster.feature_names or []), booster.num_features(), "FP32", string_categories(booster))

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        table = self.read_table(inputs)
        if isinstance(table, dict):
            table = with_categories(as_table(table), self.booster)
        elif table.ndim != 2 or table.shape[1] != self.booster.num_features():  # XGBoost would fill in missing columns.
            raise ValueError(f"input must have the shape [-1,{self.booster.num_features()}], got {list(table.shape)}")
        options = {"feature_names": self.booster.feature_names, "enable_categorical": True}
        if isinstance(table, np.ndarray):
            options["feature_types"] = self.booster.feature_types
        return {"output": self.booster.predict(require("xgboost").DMatrix(table, **options))}


def load_pickle(file: pathlib.Path) -> TableModel:
    try:
        load = importlib.import_module("joblib").load
    except ImportError:
        load = None
    try:
        model = load(file) if load else pickle.loads(file.read_bytes())
    except ModuleNotFoundError as error:
        require(error.name or "", "scikit-learn" if error.name == "sklearn" else "")
        raise
    if type(model).__module__.startswith("xgboost") and type(model).__name__ == "Booster":
        return Booster(model)
    if not hasattr(model, "predict") and not hasattr(model, "transform"):
        sys.exit(f"{file.name} contains a {type(model).__name__}, which has neither predict() nor transform(); load it in a model.py")
    # LightGBM would take the values of such a column for the codes of its categories.
    if getattr(getattr(model, "booster_", model), "pandas_categorical", None):
        sys.exit(f"{file.name} is a LightGBM model with categorical columns; build its data frame in a model.py")
    return Estimator(model)


def load_xgboost(file: pathlib.Path) -> TableModel:
    """A model that was saved through the scikit-learn interface is served through it."""
    xgboost = require("xgboost")
    data = bytearray(file.read_bytes())  # XGBoost would take the format from the file's extension.
    booster = xgboost.Booster(model_file=data)
    kind = json.loads(booster.attr("scikit_learn") or "{}").get("_estimator_type")
    if kind not in ("classifier", "regressor"):
        return Booster(booster)
    require("sklearn", "scikit-learn")
    estimator = (xgboost.XGBClassifier if kind == "classifier" else xgboost.XGBRegressor)(enable_categorical=True)
    estimator.load_model(data)
    return Estimator(estimator)
