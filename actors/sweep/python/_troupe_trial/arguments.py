"""Gives each parameter to the script's parser in that parser's syntax.

The command line has the values as Python prints them. Only the parser knows whether it needs `null` for None, quotes
around the string 007, or a flag without a value for True."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Callable, Sequence
from typing import Any

from .patching import wrap

# The name, the text on the command line, and the value of each parameter.
_PARAMETERS: list[tuple[str, str, Any]] = json.loads(os.environ.get("TROUPE_ARGUMENTS", "[]"))

# It takes the option as it is written, the text and the value. It returns the new words, or None to keep the old ones.
Translate = Callable[[str, str, Any], "list[str] | None"]


def _translated(words: Sequence[str], translate: Translate, prefixes: Sequence[str] = ("--",)) -> list[str]:
    known: dict[tuple[str, ...], tuple[str, str, Any]] = {}
    for name, text, value in _PARAMETERS:
        for prefix in prefixes:
            known[(f"{prefix}{name}={text}",)] = (prefix + name, text, value)
            if prefix == "--":
                known[(prefix + name, text)] = (prefix + name, text, value)
    rest, done = list(words), []
    while rest:
        count = 2 if all(isinstance(word, str) for word in rest[:2]) and tuple(rest[:2]) in known else 1
        old, rest = rest[:count], rest[count:]
        new = translate(*known[tuple(old)]) if isinstance(old[0], str) and tuple(old) in known else None
        done += old if new is None else new
    return done


class _ArgparseTranslation:
    """A value that no text can express is left out of the arguments, and is assigned afterward."""

    def __init__(self, parser: Any) -> None:
        self.parser = parser
        self.values: dict[Any, Any] = {}  # By action.

    def translate(self, option: str, text: str, value: Any) -> list[str] | None:
        actions = self.parser._option_string_actions
        action = actions.get(option)
        if action is None:
            return None
        kind = type(action).__name__
        if action.nargs == 0 and isinstance(value, bool):
            if kind == "_StoreFalseAction" and action.dest == option[2:].replace("-", "_"):
                return self._assign(action, value)
            if value or kind == "BooleanOptionalAction":
                return [option if value else f"--no-{option[2:]}"]
            return self._assign(action, False) if kind == "_StoreTrueAction" else []
        if kind not in ("_StoreAction", "_AppendAction", "_ExtendAction"):
            return None
        if isinstance(value, list) and (action.nargs not in (None, "?") or kind != "_StoreAction"):
            return self._assign(action, self._converted(action, value))
        is_exact = action.type is type(value) and isinstance(value, (bool, list, dict))
        if is_exact or (value is None and action.type in (None, str, int, float, bool, list, dict)):
            return self._assign(action, value)
        return (
            [f"{option}={text}"] if action.nargs in (None, "?") else None
        )  # argparse takes -1e-05 for an option.

    def _assign(self, action: Any, value: Any) -> list[str]:
        self.values[action] = value
        return []

    def _converted(self, action: Any, value: Any) -> Any:
        if isinstance(value, list):
            return [self._converted(action, item) for item in value]
        if value is None or action.type is type(value) or action.type is None:
            converted = value
        else:
            converted = self.parser._get_value(action, str(value))
        self.parser._check_value(action, converted)
        return converted


def _parse_with_argparse(original: Any, parser: Any, args: Any = None, namespace: Any = None) -> Any:
    is_launcher = any(
        action.nargs == "..." for action in parser._actions
    )  # It passes the arguments on to the script.
    if is_launcher or type(parser).__module__.startswith(("jsonargparse", "tyro")):
        return original(parser, args, namespace)
    translation = _ArgparseTranslation(parser)
    try:
        words = _translated(sys.argv[1:] if args is None else args, translation.translate)
    except sys.modules["argparse"].ArgumentError as error:
        parser.error(str(error))
    required = [action for action in translation.values if action.required]
    try:
        for action in required:
            action.required = False
        namespace, others = original(parser, words, namespace)
    finally:
        for action in required:
            action.required = True
    for action, value in translation.values.items():
        setattr(namespace, action.dest, value)
    return namespace, others


def _as_yaml(option: str, text: str, value: Any) -> list[str]:
    """YAML 1.1 takes 1e-05 for a string, but the loaders of these libraries do not."""
    return [f"{option}={text if isinstance(value, float) else json.dumps(value, ensure_ascii=False)}"]


def _parse_with_jsonargparse(original: Any, parser: Any, args: Any = None, *more: Any, **options: Any) -> Any:
    def translate(option: str, text: str, value: Any) -> list[str] | None:
        return (
            None if isinstance(value, str) else _as_yaml(option, text, value)
        )  # It has the type of each option.

    return original(parser, _translated(sys.argv[1:] if args is None else args, translate), *more, **options)


def _merge_dotlist(original: Any, config: Any, dotlist: Any) -> Any:
    return original(
        config, _translated(dotlist, _as_yaml, ("",)) if isinstance(dotlist, (list, tuple)) else dotlist
    )


def _escape_quote(found: re.Match[str]) -> str:
    return 2 * found[1] + ("\\'" if found[2] else "")


def _hydra_text(value: Any) -> str:
    if isinstance(value, list):
        return f"[{','.join(map(_hydra_text, value))}]"
    if isinstance(value, dict):
        pairs = (
            re.sub(r"([\\()\[\]{}:=, ])", r"\\\1", key) + ":" + _hydra_text(item)
            for key, item in value.items()
        )
        return "{" + ",".join(pairs) + "}"
    if isinstance(value, str):  # Backslashes are escaped only before a quote.
        return "'" + re.sub(r"(\\*)('|\Z)", _escape_quote, value) + "'"
    return "null" if value is None else repr(value)


def _parse_with_hydra(original: Any, parser: Any, overrides: Any) -> Any:
    def translate(option: str, text: str, value: Any) -> list[str] | None:
        is_word = re.fullmatch(r"(?!(true|false|null|inf|nan)$)[a-z][\w./-]*", text, re.ASCII | re.IGNORECASE)
        return None if is_word and isinstance(value, str) else [f"{option}={_hydra_text(value)}"]

    return original(parser, _translated(overrides, translate, ("", "+", "++")))


def _parse_with_fire(original: Any, component: Any, args: Any, *more: Any, **options: Any) -> Any:
    def translate(option: str, text: str, value: Any) -> list[str]:
        is_misread = sys.modules["fire.parser"].DefaultParseValue(text) != value and isinstance(value, str)
        return [f"{option}={repr(value) if is_misread else text}"]

    return original(component, _translated(args, translate), *more, **options)


def _parse_with_absl(original: Any, flags: Any, argv: Any, *more: Any, **options: Any) -> Any:
    def translate(option: str, text: str, value: Any) -> list[str] | None:
        flag = flags[option[2:]] if option[2:] in flags else None
        if flag is None:
            return None
        if value is None and type(flag).__module__.startswith("absl."):
            flag.value = None
            flag.present += 1
        elif isinstance(value, list) and ("list" in flag.flag_type() or flag.flag_type().startswith("multi")):
            flag.parse(value)
        else:
            return [f"{option}={text}"]
        flag.using_default_value = False
        return []

    return original(
        flags, argv if isinstance(argv, (str, bytes)) else _translated(argv, translate), *more, **options
    )


def adapt_argparse(module: Any) -> None:
    wrap(module.ArgumentParser, "parse_known_args", _parse_with_argparse)


def adapt_jsonargparse(module: Any) -> None:
    wrap(module.ArgumentParser, "parse_args", _parse_with_jsonargparse)


def adapt_omegaconf(module: Any) -> None:
    wrap(module.BaseContainer, "merge_with_dotlist", _merge_dotlist)


def adapt_hydra(module: Any) -> None:
    wrap(module.OverridesParser, "parse_overrides", _parse_with_hydra)


def adapt_fire(module: Any) -> None:
    wrap(module, "_Fire", _parse_with_fire)


def adapt_absl(module: Any) -> None:
    wrap(module.FlagValues, "__call__", _parse_with_absl)
