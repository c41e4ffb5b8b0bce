"""scikit-learn's GridSearchCV has the same scores with Ray's backend for joblib and without it."""

import joblib
import numpy
from ray.util.joblib import register_ray
from sklearn.datasets import load_digits
from sklearn.model_selection import GridSearchCV
from sklearn.svm import SVC


def scores(n_jobs):
    return (
        GridSearchCV(SVC(), {"C": [0.1, 1, 10], "gamma": [1e-4, 1e-3]}, cv=3, n_jobs=n_jobs)
        .fit(*load_digits(return_X_y=True))
        .cv_results_["mean_test_score"]
    )


register_ray()
with joblib.parallel_backend("ray", ray_remote_args={"num_cpus": 2}):
    distributed = scores(-1)
numpy.testing.assert_array_equal(distributed, scores(1))
print("equal")
