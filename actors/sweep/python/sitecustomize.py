"""Installs the import hooks of a sweep's trial, and then runs the `sitecustomize` module that this one hides.

Every interpreter that a trial starts runs this file, so it is valid in any version of Python and imports very little."""

import os
import sys

if sys.version_info >= (3, 8) and "TROUPE_RESULTS_PATH" in os.environ:
    try:
        from _troupe_trial import import_hooks

        import_hooks.install()
    except Exception as error:
        sys.stderr.write("troupe: cannot install the import hooks of the trial: %r\n" % (error,))

_directory = os.path.dirname(os.path.abspath(__file__))
_entries = [
    (_index, _entry) for _index, _entry in enumerate(sys.path) if os.path.abspath(_entry) == _directory
]
if _entries and __name__ == "sitecustomize":
    _this_module = sys.modules.pop(__name__)
    for _index, _entry in reversed(_entries):
        del sys.path[_index]
    try:
        __import__("sitecustomize")
    except ImportError as error:
        if getattr(error, "name", "sitecustomize") != "sitecustomize":
            raise
    finally:
        sys.modules.setdefault("sitecustomize", _this_module)
        for _index, _entry in _entries:
            sys.path.insert(_index, _entry)
