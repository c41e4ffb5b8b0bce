"""Estimators with the interface of scikit-learn, and the boosters of XGBoost."""

from __future__ import annotations

import functools
import importlib
import json
import pathlib
import pickle
import sys
from typing import Any

import numpy as np

from ..environment import require
from ..tensors import Array, datatype_of
from .library import LibraryModel, check_names, decode, read_texts, widen

Kinds = dict[str, str]  # For each column that a model is known to read as "text" or as a "number".


def steps_of(estimator: Any) -> list[Any]:
    """Returns the estimators that the data passes, in order, inside any searches and pipelines."""
    if hasattr(estimator, "best_estimator_"):
        return steps_of(estimator.best_estimator_)
    if isinstance(union := getattr(estimator, "transformer_list", None), (list, tuple)):
        return steps_of(union[0][1])
    if isinstance(steps := getattr(estimator, "steps", None), (list, tuple)):
        return [
            inner for _, step in steps if step not in (None, "passthrough") for inner in steps_of(step)
        ] or [estimator]
    return [estimator]


def reads_documents(estimator: Any) -> bool:
    return hasattr(steps_of(estimator)[0], "build_analyzer")


def selected_columns(selected: Any, columns: list[str]) -> list[str]:
    """Takes a selection of a ColumnTransformer. Returns nothing for one that it cannot resolve."""
    keys = [selected] if isinstance(selected, (str, int)) else selected
    if callable(keys) or (
        isinstance(keys, slice) and any(isinstance(end, str) for end in (keys.start, keys.stop))
    ):
        return []
    if not isinstance(keys, slice) and all(isinstance(key, str) for key in keys):
        return list(keys)
    return [
        str(name) for name in np.array(columns, object)[keys if isinstance(keys, slice) else np.asarray(keys)]
    ]


def column_kinds(estimator: Any, columns: list[str]) -> Kinds:
    """The first step that has fitted a column decides. Later steps count only for the columns that they name."""
    kinds: Kinds = {}
    for index, step in enumerate(steps_of(estimator)):
        names = columns if index == 0 else [str(name) for name in getattr(step, "feature_names_in_", [])]
        if not names:
            continue
        found = dict.fromkeys(names, "text") if reads_documents(step) else {}
        for name, values in zip(names, getattr(step, "categories_", getattr(step, "statistics_", []))):
            found[name] = "text" if any(isinstance(value, str) for value in np.ravel(values)) else "number"
        if hasattr(step, "get_booster"):
            found = booster_kinds(step.get_booster())
        # Histogram gradient boosting encodes its categories in a ColumnTransformer of its own.
        for _, transformer, selected in getattr(getattr(step, "_preprocessor", step), "transformers_", []):
            found = {**column_kinds(transformer, selected_columns(selected, names)), **found}
        kinds = {**found, **kinds}
    return kinds


def to_numbers(name: str, texts: Array) -> Array:
    """A table with mixed columns is sent as one BYTES tensor, so its numbers are text."""
    words = {"true": 1, "false": 0, "": np.nan}
    try:
        return np.array([words.get(str(text).lower(), text) for text in texts], object).astype("float64")
    except ValueError as error:
        raise ValueError(f"column {name} must contain numbers: {error}") from error


class TableModel(LibraryModel):
    """Takes a matrix named `input`. A model that was fitted on named columns also takes one input per column."""

    def __init__(self, columns: list[str], width: int, datatype: str, kinds: Kinds) -> None:
        """Without names, the keys of `kinds` are the indices of the columns."""
        self.columns, self.datatype, self.kinds = columns, datatype, kinds
        matrix = {"input": ("BYTES" if "text" in kinds.values() else datatype, [-1, width])}
        self.INPUTS = {
            name: ("BYTES" if kinds.get(name) == "text" else datatype, [-1]) for name in columns
        } or matrix

    def to_library(self, name: str, array: Array) -> Array:
        return decode(name, array, missing=np.nan) if array.dtype.kind == "O" else widen(array, self.datatype)

    def to_column(self, name: str, values: Array) -> Array:
        """An encoder would take a value of the wrong type for an unknown category."""
        kind, is_text = self.kinds.get(name), values.dtype.kind == "O"
        if kind == "text" and not is_text and not np.isnan(values).all():
            raise ValueError(f"column {name} must have the datatype BYTES, got {datatype_of(values)}")
        if kind == "text":
            return values.astype(object)
        return to_numbers(name, values) if kind == "number" and is_text else values

    def read_table(self, inputs: dict[str, Array]) -> Any:
        """Returns a matrix, or a dictionary of columns if the model knows their names."""
        if not self.columns or (list(inputs) == ["input"] and self.columns != ["input"]):
            check_names(inputs, ["input"])
            matrix = self.to_library("input", inputs["input"])
            if not self.columns:
                for index, column in enumerate(matrix.T if self.kinds and matrix.ndim == 2 else []):
                    column[:] = self.to_column(str(index), column)
                return matrix
            if matrix.ndim != 2 or matrix.shape[1] != len(self.columns):
                raise ValueError(
                    f"input must have the shape [-1,{len(self.columns)}], got {list(matrix.shape)}"
                )
            return {name: self.to_column(name, column) for name, column in zip(self.columns, matrix.T)}
        check_names(inputs, self.columns)
        for name, array in inputs.items():
            if array.ndim == 0 or array.shape[1:] not in ((), (1,)):
                raise ValueError(f"column {name} must have the shape [-1] or [-1,1], got {list(array.shape)}")
        return {
            name: self.to_column(name, self.to_library(name, inputs[name].reshape(-1)))
            for name in self.columns
        }


def as_table(columns: dict[str, Array]) -> Any:
    try:
        return importlib.import_module("pandas").DataFrame(columns)
    except ImportError:  # Many estimators also take a matrix, and the others say that they do not.
        return np.column_stack(list(columns.values()))


def categorical_columns(booster: Any) -> set[str]:
    return {
        name for name, kind in zip(booster.feature_names or [], booster.feature_types or []) if kind == "c"
    }


@functools.cache
def encodings_of(booster: Any) -> dict[str, Any]:
    """Returns the stored categories of each column: integers, or the bytes of strings with their offsets."""
    trees = json.loads(booster.save_raw("json"))["learner"]["gradient_booster"]
    return dict(
        zip(booster.feature_names, trees.get("gbtree", trees)["model"].get("cats", {}).get("enc", []))
    )


def first_category(booster: Any, name: str) -> Any:
    encoding = encodings_of(booster)[name]
    if "offsets" not in encoding:
        return encoding["values"][0]
    text = bytes(value % 256 for value in encoding["values"]).decode(errors="ignore")
    return text[: encoding["offsets"][1]]  # XGBoost counts the offsets in characters.


def booster_kinds(booster: Any) -> Kinds:
    """Only the categorical columns whose categories are not integers have text."""
    kinds = dict.fromkeys(booster.feature_names or [], "number")
    if names := categorical_columns(booster):
        names -= {name for name, encoding in encodings_of(booster).items() if "offsets" not in encoding}
    return {**kinds, **dict.fromkeys(names, "text")}


def with_categories(table: Any, booster: Any) -> Any:
    """XGBoost reads categorical features from columns of the dtype `category`."""
    names = categorical_columns(booster) & set(getattr(table, "columns", categorical_columns(booster)))
    if not names:
        return table
    pandas = require("pandas")
    if not hasattr(booster, "get_categories") or booster.get_categories().empty():
        raise ValueError(
            "the model does not store its categories; save it with XGBoost 3.1 or later, or encode them in a model.py"
        )
    for name in names:
        column = table[name]
        if column.isna().all():  # XGBoost rejects a column without any category.
            table[name] = pandas.Categorical.from_codes([-1] * len(column), [first_category(booster, name)])
        elif column.dtype.kind == "f":  # The categories of XGBoost are strings or integers.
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
        steps = steps_of(estimator)
        self.booster = steps[-1].get_booster() if hasattr(steps[-1], "get_booster") else None
        columns = [str(name) for name in getattr(estimator, "feature_names_in_", [])]
        width = (
            estimator.num_feature()
            if hasattr(estimator, "num_feature")
            else getattr(estimator, "n_features_in_", -1)
        )
        super().__init__(
            columns, width, "FP64", column_kinds(estimator, columns or [str(index) for index in range(width)])
        )
        if reads_documents(estimator):
            if (source := getattr(steps[0], "input", "content")) != "content":
                sys.exit(
                    f"the vectorizer's input must be 'content', because clients send texts, got '{source}'"
                )
            self.INPUTS = {"input": ("BYTES", [-1])}

    def read_inputs(self, inputs: dict[str, Array]) -> Any:
        if reads_documents(self.estimator):
            check_names(inputs, ["input"])
            return read_texts(inputs, "input")
        if not isinstance(table := self.read_table(inputs), dict):
            return table
        return as_table(table) if self.booster is None else with_categories(as_table(table), self.booster)

    def probabilities(self, table: Any) -> dict[str, Any]:
        if not hasattr(self.estimator, "predict_proba"):
            return {}
        matrices = self.estimator.predict_proba(
            table
        )  # A classifier with several targets returns a list of them.
        is_ragged = isinstance(matrices, list) and len({np.shape(matrix) for matrix in matrices}) > 1
        return {"probabilities": dict(enumerate(matrices)) if is_ragged else matrices}

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        table = self.read_inputs(inputs)
        try:
            return {
                "output": (getattr(self.estimator, "predict", None) or self.estimator.transform)(table),
                **self.probabilities(table),
            }
        except TypeError as error:  # For example, numbers in a column of strings.
            raise ValueError(str(error)) from error


class Booster(TableModel):
    def __init__(self, booster: Any) -> None:
        self.booster = booster
        super().__init__(
            list(booster.feature_names or []), booster.num_features(), "FP32", booster_kinds(booster)
        )

    def predict(self, _: Any, inputs: dict[str, Array]) -> dict[str, Any]:
        table = self.read_table(inputs)
        if isinstance(table, dict):
            table = with_categories(as_table(table), self.booster)
        elif (
            table.ndim != 2 or table.shape[1] != self.booster.num_features()
        ):  # XGBoost would fill in missing columns.
            raise ValueError(
                f"input must have the shape [-1,{self.booster.num_features()}], got {list(table.shape)}"
            )
        options = {"feature_names": self.booster.feature_names, "enable_categorical": True}
        if isinstance(table, np.ndarray):
            options["feature_types"] = self.booster.feature_types
        return {"output": self.booster.predict(require("xgboost").DMatrix(table, **options))}


def read_estimator(file: pathlib.Path) -> Any:
    if file.suffix == ".skops":  # It is trusted as much as a pickle is.
        skops = require("skops.io", "skops")
        return skops.load(file, trusted=skops.get_untrusted_types(file=file))
    with file.open("rb") as start:
        if start.readline(8) == b"tree\n":
            return require("lightgbm").Booster(model_file=str(file))
    try:
        load = importlib.import_module("joblib").load
    except ImportError:
        return pickle.loads(file.read_bytes())
    return load(file)


def load_pickle(file: pathlib.Path) -> TableModel:
    try:
        model = read_estimator(file)
    except ModuleNotFoundError as error:
        require(error.name or "", "scikit-learn" if error.name == "sklearn" else "")
        raise
    if type(model).__module__.startswith("xgboost") and type(model).__name__ == "Booster":
        return Booster(model)
    if not hasattr(model, "predict") and not hasattr(model, "transform"):
        sys.exit(
            f"{file.name} contains a {type(model).__name__}, which has neither predict() nor transform(); load it in a model.py"
        )
    # LightGBM would take the values of such a column for the codes of its categories.
    if getattr(getattr(model, "booster_", model), "pandas_categorical", None):
        sys.exit(
            f"{file.name} is a LightGBM model with categorical columns; build its data frame in a model.py"
        )
    return Estimator(model)


def load_xgboost(file: pathlib.Path) -> TableModel:
    """A model that was saved through the scikit-learn interface is served through it."""
    xgboost = require("xgboost")
    data = bytearray(file.read_bytes())  # XGBoost would take the format from the file's extension.
    booster = xgboost.Booster(model_file=data)
    kind = json.loads(booster.attr("scikit_learn") or "{}").get("_estimator_type")
    classes = {"classifier": "XGBClassifier", "regressor": "XGBRegressor", "ranker": "XGBRanker"}
    if kind not in classes:
        return Booster(booster)
    require("sklearn", "scikit-learn")
    estimator = getattr(xgboost, classes[kind])(enable_categorical=True)
    estimator.load_model(data)
    return Estimator(estimator)
