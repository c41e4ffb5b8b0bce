"""The files of XGBoost and scikit-learn, compared with these libraries."""

import json
import urllib.request

import numpy as np

from support.ecosystem import slow

from . import gateway


def people():
    import pandas

    random = np.random.default_rng(0)
    table = pandas.DataFrame(
        {
            "age": random.uniform(20, 70, 60),
            "city": random.choice(["Oslo", "Köln", "Lima"], 60),
            "visits": np.arange(60),
        }
    )
    table.loc[::7, "age"] = np.nan
    return table, ((table["city"] == "Köln") | (table["age"] > 60)).to_numpy(int)


def columns(table):
    """The order differs from that of the training."""
    return {
        name: table[name].to_numpy(object if name == "city" else None) for name in reversed(table.columns)
    }


@slow
class Tabular(gateway.GatewayCase):
    def test_a_booster_with_missing_values(self):
        import joblib
        import xgboost

        table, labels = people()
        matrix = table[["age", "visits"]].to_numpy(np.float32)
        booster = xgboost.train(
            {"objective": "multi:softprob", "num_class": 2}, xgboost.DMatrix(matrix, labels), 5
        )
        for name in ("model.json", "model.ubj", "booster.pkl"):
            directory = self.work / name.replace(".", "_")
            directory.mkdir()
            (directory / "config.json").write_text(booster.save_config())
            (joblib.dump if name.endswith(".pkl") else xgboost.Booster.save_model)(booster, directory / name)
            self.assertIn(f"recognized {name}", self.deploy(directory, "ignore: config.json"))
            self.assert_serves({"input": matrix}, {"output": booster.predict(xgboost.DMatrix(matrix))})
        self.assert_rejects({"input": matrix[:, :1]}, "[-1,2]")

    def test_a_classifier_with_categories_and_early_stopping(self):
        import xgboost

        table, labels = people()
        table["visits"] = table["visits"] % 3 * 10
        table = table.astype({"city": "category", "visits": "category"})
        model = xgboost.XGBClassifier(
            enable_categorical=True, n_estimators=30, early_stopping_rounds=3, min_child_weight=0
        )
        model.fit(table, labels, eval_set=[(table, 1 - labels)], verbose=False).save_model(
            self.work / "model.ubj"
        )
        self.deploy(self.work / "model.ubj")
        self.assertEqual(
            [port["datatype"] for port in self.http.get_model_metadata("m")["inputs"]],
            ["FP64", "BYTES", "FP64"],
        )
        rows = table[table["city"] != "Köln"][:8], table[:20]
        for some in rows:
            self.assert_serves(
                columns(some), {"output": model.predict(some), "probabilities": model.predict_proba(some)}
            )

    def test_categories_inside_a_search(self):
        import joblib
        import xgboost
        from sklearn import model_selection, pipeline

        table, labels = people()
        table = table.astype({"city": "category"})
        steps = pipeline.make_pipeline(xgboost.XGBClassifier(enable_categorical=True, n_estimators=3))
        model = model_selection.GridSearchCV(steps, {"xgbclassifier__max_depth": [2]}, cv=2).fit(
            table, labels
        )
        joblib.dump(model, self.work / "model.joblib")
        self.deploy(self.work / "model.joblib")
        self.assert_serves(
            columns(table[:2]),
            {"output": model.predict(table[:2]), "probabilities": model.predict_proba(table[:2])},
        )
        self.assert_rejects(
            {**columns(table[:1]), "city": np.array([1])}, "column city must have the datatype BYTES"
        )

    def test_a_pipeline_with_named_columns_beside_its_label_encoder(self):
        import joblib
        from sklearn import compose, impute, linear_model, pipeline, preprocessing

        table, labels = people()
        cities = pipeline.make_pipeline(
            impute.SimpleImputer(strategy="most_frequent"), preprocessing.OneHotEncoder()
        )
        steps = compose.make_column_transformer(
            (cities, ["city"]), (impute.SimpleImputer(), ["age", "visits"])
        )
        model = pipeline.make_pipeline(steps, linear_model.LogisticRegression(max_iter=1000)).fit(
            table, np.array(["no", "yes"])[labels]
        )
        directory = self.work / "export"
        directory.mkdir()
        joblib.dump(model, directory / "pipeline.joblib")
        joblib.dump(preprocessing.LabelEncoder().fit(labels), directory / "labels.pkl")
        self.assertIn("would be served without labels.pkl", self.deploy(directory, status=1))
        self.deploy(directory, "file: pipeline.joblib")
        described = [(port["name"], port["datatype"]) for port in self.http.get_model_metadata("m")["inputs"]]
        self.assertEqual(described, [("age", "FP64"), ("city", "BYTES"), ("visits", "FP64")])
        self.assert_serves(
            columns(table), {"output": model.predict(table), "probabilities": model.predict_proba(table)}
        )
        self.assert_rejects({**columns(table[:1]), "city": np.array(["Paris"], object)}, "unknown categories")

        table.loc[0, "city"] = np.nan
        data = {"age": ("FP64", None), "city": ("BYTES", None), "visits": ("INT64", 0)}
        body = {
            "inputs": [
                {"name": name, "datatype": kind, "shape": [1], "data": [value]}
                for name, (kind, value) in data.items()
            ]
        }
        with urllib.request.urlopen(
            self.address + "/infer", json.dumps(body).encode(), timeout=60
        ) as response:
            self.assertEqual(
                json.load(response)["outputs"][1]["data"], model.predict_proba(table[:1])[0].tolist()
            )
