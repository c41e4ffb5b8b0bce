"""Selects the declarations of a release that programs may rely on. Only record_interface.py needs it.

They are declared in a public header, or in a header that a public one only forwards to, or they are named in the manual
or the examples, or they are the types in another such declaration."""

import re
from collections import defaultdict
from pathlib import Path

from interface.declarations import FUNCTION, NAME, Declaration, Headers, needs_torch, public_headers, split_parameters
from interface.entries import Entries

# The rules above miss these names.
PUBLIC = set("ActorId DecodeError GangId JobId NodeId bfloat16 decode_url dtype_of encode_url float16 size_of".split())
# The releases expose these classes and functions only to their own templates and libraries.
INTERNAL = set(
    "Attachment CallState ClassInterface ClassTable GangRequest GangSeat InterfaceEntry Invocation ObjectBytes ObjectHandle"
    " OwnException Pooled Ref TensorAccess TensorSharing decode_tensor encode_tensor install_tensor_sharing load save".split()
)
FOREIGN = ("std::", "at::", "c10::", "torch::", "DL")


def public_files(source: Path) -> set[Path]:
    files = set()
    for path in public_headers(source).values():
        files |= set(path.parent.rglob("*.h"))
        if "namespace" not in (text := path.read_text()) or path.name == "text.h":
            files |= {source / included for included in re.findall(r'#include "(.*)"', text)}
    return {file.resolve() for file in files}


def documented_names(source: Path) -> set[str]:
    paths = (path for directory in ("docs", "examples") for path in (source / directory).rglob("*"))
    texts = (path.read_text() for path in paths if path.suffix in (".md", ".cpp", ".h") and path.parent.name != "design")
    return {name for text in texts for name in re.findall(r"\btroupe::(\w+)", text)}


def select(headers: Headers, source: Path) -> set[Declaration]:
    files, names = public_files(source), documented_names(source) | PUBLIC
    candidates = [one for one in headers.declarations if one.owner not in INTERNAL]
    types = [one for one in candidates if one.scope.startswith(one.owner)]
    selected = {one for one in candidates if one.file.resolve() in files or one.owner in names}
    while True:
        mentioned = {name for one in selected for name in NAME.findall(one.text)}
        more = {one for one in types if one.owner in mentioned} - selected
        if not more:
            return selected
        selected |= more


def without_internal_types(text: str, scopes: set[str]) -> str | None:
    """Replaces the internal types with ?. Returns None for a function that only Troupe can call."""

    def replace(name: re.Match[str]) -> str:
        is_internal = re.search(r"\b[A-Z][a-z]", name[0]) and not name[0].startswith(FOREIGN) and name[0] not in scopes
        return "?" if is_internal else name[0]

    own_name, separator, types = re.split(r"(\(|: | = |^base |$)", text, maxsplit=1)
    text = own_name + separator + re.sub(r"\?<[^<>]*>", "?", NAME.sub(replace, types))
    function = FUNCTION.fullmatch(text)
    required = [one for one in split_parameters(function[2]) if not one.endswith("=")] if function else []
    is_internal = text.startswith("base ?") or ("template " not in text and "?" in "".join(required) and not re.search(r"\bT\d", text))
    return None if is_internal else text


def public_entries(headers: Headers, source: Path) -> tuple[Entries, Entries]:
    """Returns the entries that need no libtorch, and the others."""
    selected = select(headers, source)
    scopes = {one.scope for one in selected}
    plain: Entries = defaultdict(set, headers={name for name in headers.names if not needs_torch(name)})
    torch: Entries = defaultdict(set, headers=headers.names - plain["headers"])
    for one in selected:
        if text := without_internal_types(one.text, scopes):
            (torch if "/troupe/torch" in one.file.resolve().as_posix().removeprefix(str(source)) else plain)[one.scope].add(text)
    return plain, torch
