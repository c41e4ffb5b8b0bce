"""Lists the declarations of the public headers, as clang parses them, and compares them with recorded ones.

A section is a namespace or a class. A parameter that ends with = has a default. The entries `aggregate {…}` and
`abstract {…}` list all data members and all pure virtual methods, so an addition changes them. In a recorded entry,
? matches any type."""

import re
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from old_builds import cached

from interface.entries import Entries
from interface.libclang import Cursor, call, children, file_of, kind, parse, spelling
from interface.type_names import is_public_namespace, parameter_name, type_name

# The directories in which any release has its headers <troupe/NAME.h>.
HEADER_DIRECTORIES = ("actors", "actors/torch", "adapters/torch")
CLASSES = ("StructDecl", "ClassDecl", "UnionDecl", "ClassTemplate", "ClassTemplatePartialSpecialization")
FUNCTIONS = ("FunctionDecl", "FunctionTemplate", "CXXMethod", "CXXConstructor", "CXXConversion")
# libclang describes only the names of these, which include concepts and variable templates.
NAMES = ("UnexposedDecl", "ConceptDecl", "UsingDeclaration", "TypeAliasTemplateDecl")
PROTECTED, PRIVATE = 2, 3
UNAVAILABLE = 2
NAME = re.compile(r"[A-Za-z_][\w:]*")
FUNCTION = re.compile(r"(.*?[^ (](?:\(\))?)\((.*?)\)((?: const)?(?: &&?)?(?: -> .*)?)")
# Recorded declarations, and the later ones that accept the same calls. release_02_test.cpp makes those calls.
EQUIVALENTS = {
    ("Object", "operator*() const -> const ?&"): "operator*() const & -> const ?&",
    ("Writer", "bytes() const -> std::span<const std::byte>"): "template bytes() const -> std::span<T0>",
}


@dataclass(frozen=True)
class Declaration:
    scope: str
    text: str
    owner: str  # The qualified name of the member of a namespace that it is, or that contains it.
    file: Path


@dataclass
class Headers:
    names: set[str] = field(default_factory=set)
    declarations: list[Declaration] = field(default_factory=list)
    aliases: dict[str, str] = field(default_factory=dict)


def join(scope: str, name: str) -> str:
    return f"{scope}::{name}" if scope else name


def describe_function(cursor: Cursor, members: list[Cursor]) -> str:
    of = call("getCursorType", cursor)
    template_kind = call("getCursorKindSpelling", call("getTemplateCursorKind", cursor))
    is_constructor = "CXXConstructor" in (kind(cursor), template_kind)
    is_conversion = "CXXConversion" in (kind(cursor), template_kind)
    qualifiers = {
        "template ": kind(cursor) == "FunctionTemplate",
        "static ": call("CXXMethod_isStatic", cursor),
        "virtual ": call("CXXMethod_isVirtual", cursor),
        "implicit ": is_constructor and call("CXXConstructor_isConvertingConstructor", cursor),
    }
    name = "constructor" if is_constructor else "conversion" if is_conversion else spelling(cursor)
    parameters = [
        parameter_name(call("getCursorType", member)) + ("=" if " = " in call("getCursorPrettyPrinted", member, None) else "")
        for member in members
        if kind(member) == "ParmDecl"
    ]
    text = "".join(word for word, applies in qualifiers.items() if applies) + f"{name}({', '.join(parameters)})"
    text += " const" if call("CXXMethod_isConst", cursor) else ""
    text += ("", " &", " &&")[call("Type_getCXXRefQualifier", of)]
    return text if is_constructor else f"{text} -> {type_name(call('getResultType', of))}"


def describe_class(members: list[Cursor]) -> Iterator[str]:
    yield "class"
    bases = [member for member in members if kind(member) == "C++ base class specifier"]
    fields = [member for member in members if kind(member) == "FieldDecl"]
    for base in bases:
        if call("getCXXAccessSpecifier", base) != PRIVATE:
            yield f"base {type_name(call('getCursorType', base))}"
    if pure := sorted(spelling(member) for member in members if call("CXXMethod_isPureVirtual", member)):
        yield f"abstract {{{', '.join(pure)}}}"
    has_constructor = any(
        "CXXConstructor" in (kind(member), call("getCursorKindSpelling", call("getTemplateCursorKind", member))) for member in members
    )
    has_virtual = any(call("CXXMethod_isVirtual", member) for member in members)
    has_hidden = any(call("getCXXAccessSpecifier", member) in (PROTECTED, PRIVATE) for member in fields)
    if not (bases or has_constructor or has_virtual or has_hidden):
        yield f"aggregate {{{', '.join(map(spelling, fields))}}}"


def describe(cursor: Cursor, scope: str, aliases: dict[str, str]) -> Iterator[tuple[str, str]]:
    """Yields the scope and the text of each entry for a declaration."""
    what, name = kind(cursor), spelling(cursor)
    access = call("getCXXAccessSpecifier", cursor)
    if what == "FriendDecl":
        friends = (friend for friend in children(cursor) if kind(friend) in FUNCTIONS and spelling(friend).startswith("operator"))
        yield from ((scope, f"friend {describe_function(friend, children(friend))}") for friend in friends)
    if access == PRIVATE or not (name.isidentifier() or what in FUNCTIONS) or name.startswith("<"):
        return
    prefix = "protected " if access == PROTECTED else ""
    if what in CLASSES and call("isCursorDefinition", cursor):
        members = children(cursor)
        yield from ((join(scope, name), text) for text in describe_class(members))
        for member in members:
            yield from describe(member, join(scope, name), aliases)
    elif what == "EnumDecl":
        for value in children(cursor):
            if kind(value) == "EnumConstantDecl":
                yield join(scope, name), f"{spelling(value)} = {call('getEnumConstantDeclValue', value)}"
    elif what in FUNCTIONS and call("getCursorAvailability", cursor) != UNAVAILABLE:
        yield scope, prefix + describe_function(cursor, children(cursor))
    elif what in ("TypeAliasDecl", "TypedefDecl"):
        target = type_name(call("getTypedefDeclUnderlyingType", cursor))
        if NAME.fullmatch(target):
            aliases[join(scope, name)] = target
        yield scope, f"{prefix}using {name} = {target}"
    elif what in ("FieldDecl", "VarDecl") and not re.search(rf"\b{name}<", call("getCursorPrettyPrinted", cursor, None)):
        yield scope, f"{prefix}{name}: {type_name(call('getCursorType', cursor))}"
    elif what in NAMES:
        yield scope, f"{prefix}name {name}"


def collect(namespace: Cursor, path: list[str], headers: Headers) -> None:
    for cursor in children(namespace):
        if kind(cursor) == "Namespace":
            inner = path if call("Cursor_isInlineNamespace", cursor) else [*path, spelling(cursor)]
            if is_public_namespace(inner):
                collect(cursor, inner, headers)
        elif path and kind(call("getCursorSemanticParent", cursor)) == "Namespace":
            owner = join("::".join(path[1:]), spelling(cursor))
            file = file_of(cursor)
            found = describe(cursor, "::".join(path[1:]), headers.aliases)
            headers.declarations += (Declaration(scope, text, owner, file) for scope, text in found)


def public_headers(source: Path) -> dict[str, Path]:
    paths = (path for directory in HEADER_DIRECTORIES for path in (source / directory / "troupe").glob("*.h"))
    return {f"troupe/{path.name}": path for path in paths}


def needs_torch(header: str) -> bool:
    return header.startswith("troupe/torch")


def compiler_options(build: Path) -> list[str]:
    return [f"-I{build}", "-idirafter", cached(build, "PFR_INCLUDE")]


def torch_options(build: Path) -> list[str]:
    """Returns nothing if the build has no libtorch."""
    directory = Path(cached(build, "TORCH_INCLUDE"))
    return ["-idirafter", str(directory), "-isystem", f"{directory}/torch/csrc/api/include"] if directory.is_absolute() else []


def read_headers(source: Path, names: Iterable[str], options: Sequence[str]) -> Headers:
    """Returns every declaration of the public namespaces that these headers make visible, wherever it is declared."""
    headers = Headers(set(names))
    includes = [f"-I{source / directory}" for directory in (".", *HEADER_DIRECTORIES)]
    with tempfile.TemporaryDirectory() as directory:
        unit = Path(directory) / "headers.cpp"
        unit.write_text("".join(f"#include <{name}>\n" for name in sorted(headers.names, key=lambda name: (needs_torch(name), name))))
        root, errors = parse(unit, ["-std=c++20", "-w", *includes, *options])
    # Some headers assert a libtorch that is newer than Debian 12's, but only their function bodies need it.
    if errors := [error for error in errors if not ("static" in error and "libtorch" in error)]:
        raise ValueError("\n".join(errors))
    collect(root, [], headers)
    return headers


def split_parameters(text: str) -> list[str]:
    parameters: list[str] = []
    for part in text.split(", ") if text else []:
        if parameters and len(re.findall(r"[<(]", parameters[-1])) != len(re.findall(r"[>)]", parameters[-1])):
            parameters[-1] += f", {part}"
        else:
            parameters.append(part)
    return parameters


def uses_of(text: str) -> set[str]:
    """Returns an entry for each number of arguments with which a function can be called, and any other entry itself."""
    function = FUNCTION.fullmatch(text)
    if not function or "=" not in function[2]:
        return {text}
    parameters = split_parameters(function[2])
    required = next(index for index, parameter in enumerate(parameters) if parameter.endswith("="))
    lists = (", ".join(parameter.rstrip("=") for parameter in parameters[:count]) for count in range(required, len(parameters) + 1))
    return {f"{function[1]}({one}){function[3]}" for one in lists}


def without_result(text: str) -> str:
    """Returns the entry that a function would have if it returned void, and any other entry itself."""
    function = FUNCTION.fullmatch(text)
    if not function or " -> " not in function[3]:
        return text
    return f"{function[1]}({function[2]}){function[3].partition(' -> ')[0]} -> void"


def provided_by(headers: Headers) -> Entries:
    """Returns the entries that the headers satisfy, including inherited members and weaker forms of each declaration."""
    provided: Entries = defaultdict(set, headers=set(headers.names))
    for one in headers.declarations:
        for use in uses_of(one.text):
            forms = {use, re.sub(r"\b(virtual|implicit) ", "", use), use.replace(", ...)", ")")}
            if "virtual " not in use:  # A function may gain a result, unless a program can override it.
                forms |= set(map(without_result, forms))
            provided[one.scope] |= forms | {f"protected {form}" for form in forms}
        if one.text == "class":
            parent, _, name = one.scope.rpartition("::")
            provided[parent].add(f"using {name} = {one.scope}")

    def inherited(scope: str) -> set[str]:
        bases = {text.split()[1].partition("<")[0] for text in provided.get(scope, ()) if text.startswith("base ")} - {scope}
        members = {text for base in bases for text in provided.get(base, set()) | inherited(base)}
        return {text for text in members if not re.search(r"^(aggregate|abstract) |\bconstructor\(", text)}

    return {scope: texts | inherited(scope) for scope, texts in provided.items()}


def is_present(text: str, present: set[str]) -> bool:
    if text in present or "?" not in text:
        return text in present
    pattern = re.compile(r"[^,<]+(?:<.*>)?".join(map(re.escape, text.split("?"))))
    return any(map(pattern.fullmatch, present))


def find_breaks(recorded: Entries, headers: Headers) -> Iterator[tuple[str, str]]:
    """Yields the scope and the text of each recorded entry that the headers do not satisfy."""
    provided = provided_by(headers)

    def current_name(name: str) -> str:
        """Follows a class that has been renamed, if its old name is an alias."""
        scope = ""
        for part in name.split("::"):
            scope = headers.aliases.get(join(scope, part), join(scope, part))
        return scope

    for scope, texts in sorted(recorded.items()):
        present = provided.get(current_name(scope), set())
        for text in sorted(texts):
            own_name, separator, types = re.split(r"(\(|: | = |^base |$)", text, maxsplit=1)
            wanted = EQUIVALENTS.get((scope, text), own_name + separator + NAME.sub(lambda name: current_name(name[0]), types))
            if not all(is_present(use, present) for use in uses_of(wanted)):
                yield scope, text
        if "class" in texts and not any(text.startswith("abstract ") for text in texts):
            yield from ((scope, f"class, which has become {text}") for text in present if text.startswith("abstract "))
