"""Reads files such as config-defaults.yaml, in which each name has a `value` and an optional `desc`."""

from __future__ import annotations

import importlib
import json
import re
from typing import Any

from .errors import ConfigError

_WORDS = {
    **dict.fromkeys(("~", "null", "Null", "NULL"), None),
    **dict.fromkeys(("true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON"), True),
    **dict.fromkeys(("false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF"), False),
}
_TOKEN = r"""(?:"(?:\\.|[^"\\])*"|'(?:''|[^'])*'|[^"',\[\]{}]+?)"""


def _scalar(text: str) -> Any:
    """Follows YAML 1.1 as PyYAML does, where 1e-5 is a string and 1.0e-5 is a number."""
    if text in _WORDS:
        return _WORDS[text]
    if re.fullmatch(r"[-+]?(0|[1-9][\d_]*)", text):
        return int(text.replace("_", ""))
    if re.fullmatch(r"([-+]?\d[\d_]*\.[\d_]*|\.\d[\d_]*)([eE][-+]\d+)?", text):
        return float(text.replace("_", ""))
    if text.startswith('"'):
        return json.loads(text)
    if re.fullmatch(r"'(''|[^'])*'", text):
        return text[1:-1].replace("''", "'")
    if re.fullmatch(rf"\[\s*({_TOKEN}\s*(,\s*{_TOKEN}\s*)*)?\]", text):
        return [_scalar(item) for item in re.findall(rf"\s*({_TOKEN})\s*[,\]]", text[1:]) if item.strip()]
    if (
        not text
        or re.match(r"[\[{'&*!|>]|[-+]?(0[\dxb]|\d+:\d|\.(inf|nan))", text, re.IGNORECASE)
        or ": " in text
    ):
        raise ValueError(text)
    return text


def _parse_simple_form(path: str, text: str) -> dict[str, Any]:
    """Accepts a scalar or a list of scalars on the line of each `value`."""
    entries: dict[str, Any] = {}
    name = None
    for number, line in enumerate(text.splitlines(), 1):
        line = re.sub(
            r"""("(?:\\.|[^"\\])*"|'[^']*')|(?:^|\s)#.*""", lambda match: match[1] or "", line
        ).rstrip()
        try:
            if line in ("", "---") or re.match(r"wandb_version:|\s+desc:\s*([^|>\s]|$)", line):
                continue
            if match := re.fullmatch(r"([\w./-]+):", line):
                name = match[1]
            elif name is not None and (match := re.fullmatch(r"\s+value:\s+(.*)", line)):
                entries[name] = {"value": _scalar(match[1])}
            else:
                raise ValueError(line)
        except ValueError:
            raise ConfigError(
                f"{path}:{number}: reading this line requires PyYAML; install it or wandb"
            ) from None
    return entries


def read(path: str) -> dict[str, Any]:
    try:
        with open(path, encoding="utf-8") as file:
            text = file.read()
    except OSError as error:
        raise ConfigError(f"cannot read the config file {path}: {error.strerror}") from None
    try:
        yaml = importlib.import_module("yaml")
    except ImportError:
        entries = _parse_simple_form(path, text)
    else:
        entries = yaml.safe_load(text) or {}
    return {name: entry["value"] for name, entry in entries.items() if name != "wandb_version"}
