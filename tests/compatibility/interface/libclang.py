"""The part of libclang's C interface that declarations.py needs. Debian's libclang-dev provides the library."""

import ctypes
import re
from collections.abc import Callable, Sequence
from ctypes import POINTER, c_char_p, c_int, c_longlong, c_uint, c_void_p
from functools import cache
from pathlib import Path
from typing import Any

SKIP_FUNCTION_BODIES = 0x40
ERROR_SEVERITY = 3
CONTINUE = 1


class Text(ctypes.Structure):
    _fields_ = (("data", c_void_p), ("flags", c_uint))


class Location(ctypes.Structure):
    _fields_ = (("pointers", c_void_p * 2), ("offset", c_uint))


class Cursor(ctypes.Structure):
    _fields_ = (("number", c_int), ("extra", c_int), ("data", c_void_p * 3))


class Type(ctypes.Structure):
    _fields_ = (("number", c_int), ("data", c_void_p * 2))


Visitor = ctypes.CFUNCTYPE(c_int, Cursor, Cursor, c_void_p)
# The result type of each function that does not return an int.
RESULTS: dict[Any, str] = {
    c_void_p: "createIndex parseTranslationUnit getDiagnostic",
    c_longlong: "getEnumConstantDeclValue getArraySize",
    Location: "getCursorLocation",
    Text: "getCursorSpelling getTypeSpelling getCursorKindSpelling getTypeKindSpelling getFileName formatDiagnostic getCursorPrettyPrinted",
    Cursor: "getTranslationUnitCursor getCursorSemanticParent getTypeDeclaration",
    Type: "getCursorType getCanonicalType getPointeeType getResultType getArgType getArrayElementType"
    " getTypedefDeclUnderlyingType Type_getTemplateArgumentAsType",
}


@cache
def library() -> ctypes.CDLL:
    found = Path("/usr/lib").glob("llvm-*/lib/libclang.so")
    newest = max(found, key=lambda path: int(re.findall(r"\d+", str(path))[0]), default=None)
    if newest is None:
        raise FileNotFoundError("libclang is not installed; install libclang-dev")
    loaded = ctypes.CDLL(str(newest))
    for result, names in RESULTS.items():
        for name in names.split():
            getattr(loaded, f"clang_{name}").restype = result
    loaded.clang_getCString.restype = c_char_p
    return loaded


def call(name: str, *arguments: object) -> Any:
    """Calls clang_NAME, and converts a string that it returns."""
    function: Callable[..., Any] = getattr(library(), f"clang_{name}")
    result = function(*arguments)
    if isinstance(result, Text):
        text = (call("getCString", result) or b"").decode()
        call("disposeString", result)
        return text
    return c_void_p(result) if function.restype is c_void_p else result  # type: ignore[attr-defined]


@cache
def kind_name(function: str, number: int) -> str:
    return str(call(function, number))


def kind(item: Cursor | Type) -> str:
    """Returns a name such as CXXMethod. The numbers differ between versions of clang."""
    return kind_name("getCursorKindSpelling" if isinstance(item, Cursor) else "getTypeKindSpelling", item.number)


def spelling(item: Cursor | Type) -> str:
    return str(call("getCursorSpelling" if isinstance(item, Cursor) else "getTypeSpelling", item))


def children(cursor: Cursor) -> list[Cursor]:
    found = []

    def visit(child: Cursor, _parent: Cursor, _data: int) -> int:
        found.append(Cursor.from_buffer_copy(child))
        return CONTINUE

    call("visitChildren", cursor, Visitor(visit), None)
    return found


def file_of(cursor: Cursor) -> Path:
    file = c_void_p()
    call("getExpansionLocation", call("getCursorLocation", cursor), ctypes.byref(file), None, None, None)
    return Path(call("getFileName", file))


def parse(source: Path, options: Sequence[str]) -> tuple[Cursor, list[str]]:
    """Returns the root of the syntax tree, without function bodies, and the compiler's errors."""
    words = ctypes.cast((c_char_p * len(options))(*(option.encode() for option in options)), POINTER(c_char_p))
    unit = call("parseTranslationUnit", call("createIndex", 0, 0), bytes(source), words, len(options), None, 0, SKIP_FUNCTION_BODIES)
    if not unit:
        raise ValueError(f"libclang cannot parse {source}")
    diagnostics = (call("getDiagnostic", unit, number) for number in range(call("getNumDiagnostics", unit)))
    errors = [call("formatDiagnostic", one, 1) for one in diagnostics if call("getDiagnosticSeverity", one) >= ERROR_SEVERITY]
    return call("getTranslationUnitCursor", unit), errors
