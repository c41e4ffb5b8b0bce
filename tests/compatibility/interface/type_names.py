"""Spells C++ types in a way that depends neither on aliases nor on the version of clang or of the standard library.

Names omit `troupe::`. T0 is the first template parameter, and ? is a type that is internal or that depends on a parameter."""

import re

from interface.libclang import Cursor, Type, call, kind, spelling

PUBLIC_NAMESPACES = ("data", "finetune", "jobs", "order", "serve", "sweep", "text", "train", "workflow")
DEFAULT_ARGUMENTS = ("std::allocator", "std::char_traits", "std::default_delete", "std::equal_to", "std::hash", "std::less")
SHORT_NAMES = {
    "std::basic_string<char>": "std::string",
    "std::basic_string_view<char>": "std::string_view",
    "c10::optional": "std::optional",  # libtorch 2 has replaced it.
    "unsigned char": "uint8",
    "unsigned short": "uint16",
    "unsigned int": "uint32",
    "unsigned long": "uint64",
    "long": "int64",
}
SUFFIXES = {"Pointer": "*", "LValueReference": "&", "RValueReference": "&&"}


def is_public_namespace(path: list[str]) -> bool:
    return path == ["troupe"] or (len(path) == 2 and path[0] == "troupe" and path[1] in PUBLIC_NAMESPACES)


def qualified_name(declaration: Cursor) -> str:
    namespaces: list[str] = []
    classes: list[str] = []
    while not call("isTranslationUnit", declaration.number) and not call("isInvalid", declaration.number):
        if kind(declaration) not in ("Namespace", "LinkageSpec", "UnexposedDecl"):
            classes.insert(0, spelling(declaration))
        elif kind(declaration) == "Namespace" and not call("Cursor_isInlineNamespace", declaration):
            namespaces.insert(0, spelling(declaration))
        declaration = call("getCursorSemanticParent", declaration)
    if not all(name.isidentifier() for name in classes):
        return "?"
    if namespaces[:1] != ["troupe"]:
        return "::".join(namespaces + classes)
    return "::".join(namespaces[1:] + classes) if is_public_namespace(namespaces) else "?"


def class_name(of: Type, declaration: Cursor) -> str:
    name = qualified_name(declaration)
    name = SHORT_NAMES.get(name, name)
    if name == "std::ratio":
        return "/".join([*re.findall(r"\d+", spelling(of)), "1"][:2])
    arguments = [call("Type_getTemplateArgumentAsType", of, index) for index in range(call("Type_getNumTemplateArguments", of))]
    names = [type_name(argument) for argument in arguments if kind(argument) != "Invalid"]
    names = [argument for argument in names if not argument.startswith(DEFAULT_ARGUMENTS)]
    if name == "nlohmann::basic_json" and names[-1:] == ["void"]:
        names.pop()  # Version 3.11.3 of the library has one more default argument.
    return f"{name}<{', '.join(names)}>" if names and name != "?" else name


def unqualified_name(of: Type) -> str:
    text = spelling(of).removeprefix("const ")
    if kind(of) in SUFFIXES:
        return type_name(call("getPointeeType", of)) + SUFFIXES[kind(of)]
    if kind(of) == "FunctionProto":
        parameters = (parameter_name(call("getArgType", of, index)) for index in range(call("getNumArgTypes", of)))
        return f"{type_name(call('getResultType', of))}({', '.join(parameters)})"
    if kind(of) == "ConstantArray":
        return f"{type_name(call('getArrayElementType', of))}[{call('getArraySize', of)}]"
    if text.endswith("..."):
        return "..."
    if parameter := re.fullmatch(r"type-parameter-\d+-(\d+)", text):
        return f"T{parameter[1]}"
    declaration = call("getTypeDeclaration", of)
    if kind(declaration) != "NoDeclFound":
        return class_name(of, declaration)
    is_builtin = kind(of) not in ("Unexposed", "Auto", "Dependent") and re.fullmatch(r"[\w :]+", text)
    return text.removeprefix("std::") if is_builtin else "?"


def type_name(of: Type) -> str:
    of = call("getCanonicalType", of)
    name = unqualified_name(of)
    name = SHORT_NAMES.get(name, name)
    return f"const {name}" if call("isConstQualifiedType", of) and kind(of) != "Pointer" else name


def parameter_name(of: Type) -> str:
    """A caller cannot tell a value from a reference to const."""
    of = call("getCanonicalType", of)
    if kind(of) == "LValueReference" and call("isConstQualifiedType", call("getPointeeType", of)):
        of = call("getPointeeType", of)
    return type_name(of) if kind(of) in SUFFIXES else type_name(of).removeprefix("const ")
