"""Lets troupe.ray answer `import ray` in a subprocess, and then runs the `sitecustomize` module that this one hides.

Any Python 3 may run this file. It imports Troupe only when something asks for Ray, and only if that interpreter has it."""

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class _Request:
    """Passes a request for Ray on to the real finder."""

    def finder(self) -> "Any":
        try:
            from troupe import _ray_import
        except ImportError:
            return None
        return _ray_import.FINDER

    def find_spec(self, name: str, path: object = None, target: object = None) -> "Any":
        finder = self.finder() if name == "ray" else None
        return finder and finder.find_spec(name, path, target)

    def find_distributions(self, context: object = None) -> "Any":
        finder = self.finder() if getattr(context, "name", None) == "ray" else None
        return finder.find_distributions(context) if finder else []


if os.environ.get("TROUPE_RAY") == "1":
    sys.meta_path.insert(0, _Request())

_directory = os.path.dirname(os.path.realpath(__file__))
if __name__ == "sitecustomize":
    _this_module = sys.modules.pop(__name__)
    sys.path[:] = [
        _path
        for _path in sys.path
        if os.path.dirname(os.path.realpath(os.path.join(_path, "sitecustomize.py"))) != _directory
    ]
    try:
        __import__("sitecustomize")
    except ImportError as _error:
        if getattr(_error, "name", None) != "sitecustomize":
            raise
    finally:
        sys.modules.setdefault("sitecustomize", _this_module)
