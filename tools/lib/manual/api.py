"""Writes the C++ reference: Doxygen parses the public headers, and each header becomes a Markdown page."""

import dataclasses
import itertools
import re
import subprocess
import sys
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from manual import TOP, ManualError
from manual.markdown import code_block, escape

PUBLIC_HEADERS = ("actors/troupe/*.h", "actors/torch/troupe/*.h", "actors/torch/troupe/torch_parallel/*.h")
# Public types that an inner layer declares, with the public header that provides each file.
INNER_HEADERS = {
    "core/base/error.h": "errors.h",
    "core/base/version.h": "version.h",
    "core/base/throws_error.h": "errors.h",
    "core/tensor/dtype.h": "tensor.h",
    "core/tensor/tensor.h": "tensor.h",
    "core/tensor/tensor_error.h": "tensor.h",
    "core/tensor/dlpack.h": "tensor.h",
    "core/tensor/with_type.h": "with_type.h",
    "core/http/server.h": "http.h",
    "core/text/encoding.h": "text.h",
    "core/text/json.h": "text.h",
    "core/text/status_line.h": "text.h",
    "core/text/units.h": "text.h",
    "core/text/utf8.h": "text.h",
    "core/cluster/job_states.h": "jobs.h",
    "runtime/group/reduce_op.h": "group.h",
    "runtime/process/actor_failure.h": "supervision.h",
    "actors/troupe/detail/mapped.h": "function.h",
    "actors/troupe/detail/shared_future.h": "future.h",
}
SETTINGS = {
    "QUIET": "YES", "WARN_IF_UNDOCUMENTED": "NO", "EXTRACT_ALL": "YES", "GENERATE_HTML": "NO", "GENERATE_LATEX": "NO",
    "GENERATE_XML": "YES", "XML_PROGRAMLISTING": "NO", "HAVE_DOT": "NO", "MARKDOWN_SUPPORT": "NO", "AUTOLINK_SUPPORT": "NO",
    "EXCLUDE_SYMBOLS": "detail", "PREDEFINED": "__cplusplus=202002L __attribute__(x)=", "SEARCH_INCLUDES": "NO",
    "MACRO_EXPANSION": "YES", "EXPAND_ONLY_PREDEF": "YES",
}  # fmt: skip


@dataclasses.dataclass(frozen=True, order=True)
class Declaration:
    """A type with its members, or a member of a namespace."""

    file: str
    line: int
    name: str
    text: str


def public_headers() -> dict[str, str]:
    """Maps each header's path to its name below troupe/."""
    paths = [path.relative_to(TOP).as_posix() for pattern in PUBLIC_HEADERS for path in TOP.glob(pattern)]
    return {path: path.rpartition("troupe/")[2] for path in paths}


def run_doxygen(headers: list[str], directory: Path) -> Iterator[Element]:
    input_filter = f"'{sys.executable}' -S '{Path(__file__).with_name('header_filter.py')}'"
    settings = SETTINGS | {
        "INPUT": " ".join(headers),
        "OUTPUT_DIRECTORY": f'"{directory}"',
        "INPUT_FILTER": f'"{input_filter}"',
    }
    configuration = "".join(f"{key} = {value}\n" for key, value in settings.items())
    done = subprocess.run(
        ["doxygen", "-"],
        input=configuration,
        cwd=TOP,
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    if done.returncode != 0 or done.stderr:
        raise ManualError(f"Doxygen has reported:\n{done.stderr}")
    for path in sorted((directory / "xml").glob("*.xml")):
        yield from ElementTree.parse(path).iterfind("compounddef")


def comment_as_markdown(comment: str, language: str = "cpp") -> str:
    """Indented paragraphs are examples, and all others are plain text."""
    paragraphs = [part for part in re.split(r"\n\s*\n", comment.strip("\n")) if part.strip()]
    blocks = []
    for is_code, group in itertools.groupby(paragraphs, lambda part: part.startswith("   ")):
        if is_code:
            blocks.append(code_block(textwrap.dedent("\n\n".join(group)), language))
        else:
            blocks += [prose(" ".join(part.split())) for part in group]
    return "\n\n".join(blocks)


def prose(text: str) -> str:
    parts = re.split(r"(`[^`]+`|docs/[\w/-]+\.md)", text)
    return "".join(
        escape(part) if index % 2 == 0 else part if part[0] == "`" else f"[{part}](/{part})"
        for index, part in enumerate(parts)
    )


def text_of(element: Element | None) -> str:
    text = "" if element is None else " ".join("".join(element.itertext()).split())
    return re.sub(
        r" ([&*]+)( ?)", lambda match: match[1] + " ", text.replace("< ", "<").replace(" >", ">")
    ).strip()


def comment_of(element: Element) -> str:
    return comment_as_markdown(
        "\n\n".join(block.text or "" for block in element.iterfind("detaileddescription//verbatim"))
    )


def template_of(element: Element) -> str:
    parameters = [
        f"{text_of(one.find('type'))} {text_of(one.find('declname'))}".strip()
        for one in element.iterfind("templateparamlist/param")
    ]
    return f"template <{', '.join(parameters)}>\n" if parameters else ""


def signature(member: Element) -> str:
    name, kind = text_of(member.find("name")), member.get("kind")
    if kind == "enum":
        values = [
            (text_of(value.find("name")), text_of(value.find("detaileddescription")))
            for value in member.iterfind("enumvalue")
        ]
        lines = (f"  {value},{f'  // {comment}' if comment else ''}\n" for value, comment in values)
        return f"enum {'class ' if member.get('strong') == 'yes' else ''}{name} {{\n{''.join(lines)}}};"
    if kind == "typedef":
        return f"{template_of(member)}using {name} = {text_of(member.find('type'))};"
    qualifiers = [word for word in ("static", "explicit") if member.get(word) == "yes"] + (
        ["virtual"]
        if "virtual" in member.get("virt", "").split("-") and member.get("virt") != "non-virtual"
        else []
    )
    words = [
        *qualifiers,
        text_of(member.find("type")),
        name + text_of(member.find("argsstring")),
        text_of(member.find("initializer")),
    ]
    return template_of(member) + " ".join(filter(None, words)) + ";"


def location_of(element: Element) -> tuple[str, int]:
    location = element.find("location")
    assert location is not None
    return location.get("declfile", location.get("file", "")), int(
        location.get("declline", location.get("line", "0"))
    )


def public_members(compound: Element) -> list[Element]:
    members = (
        one
        for one in compound.iterfind("sectiondef/memberdef")
        if one.get("prot") != "private" and one.get("kind") != "friend"
    )
    return sorted(members, key=location_of)


def members_as_markdown(members: list[Element]) -> Iterator[str]:
    """Consecutive members without a comment share a block."""
    for has_comment, group in itertools.groupby(members, lambda member: bool(comment_of(member))):
        if has_comment:
            yield from (f"{code_block(signature(member), 'cpp')}\n\n{comment_of(member)}" for member in group)
        else:
            yield code_block("\n".join(map(signature, group)), "cpp")


def declarations(compound: Element) -> Iterator[Declaration]:
    name, kind = text_of(compound.find("compoundname")), compound.get("kind")
    if not name.startswith("troupe") or "::detail" in name or compound.get("prot") == "private":
        return
    if kind == "namespace":
        for member in public_members(compound):
            yield Declaration(
                *location_of(member),
                f"{name}::{text_of(member.find('name'))}",
                *members_as_markdown([member]),
            )
    elif kind in ("class", "struct", "concept"):
        bases = [
            f"public {text_of(base)}"
            for base in compound.iterfind("basecompoundref")
            if base.get("prot") == "public"
        ]
        head = f"{template_of(compound)}{kind} {name.rpartition('::')[2] if '<' not in name else name}{' : ' if bases else ''}{', '.join(bases)};"
        blocks = [
            code_block(head, "cpp"),
            comment_of(compound),
            *members_as_markdown(public_members(compound)),
        ]
        yield Declaration(*location_of(compound), name, "\n\n".join(filter(None, blocks)))


def file_comment(path: str) -> str:
    lines = itertools.takewhile(lambda line: line.startswith("//"), (TOP / path).read_text().splitlines())
    return comment_as_markdown("\n".join(line.removeprefix("//") for line in lines))


def page(path: str, name: str, declared: list[Declaration]) -> str:
    sections: dict[str, list[str]] = defaultdict(list)  # Overloads share a section.
    for declaration in sorted(declared, key=lambda one: (one.file != path, one)):
        sections[declaration.name.removeprefix("troupe::")].append(declaration.text)
    blocks = [f"# troupe/{escape(name)}", code_block(f"#include <troupe/{name}>", "cpp"), file_comment(path)]
    if not sections:  # The header only includes others.
        blocks += [
            f"* [{escape(one)}](/actors/troupe/{one})"
            for one in re.findall(r'#include "troupe/(\w+\.h)"', (TOP / path).read_text())
        ]
    for title, texts in sections.items():
        blocks += [f"## {escape(title)}", *texts]
    return "\n\n".join(blocks) + "\n"


def reference(directory: Path) -> dict[str, str]:
    """Returns the page of each public header by its name. A link that starts with / is relative to the repository."""
    headers = public_headers()
    owners = headers | INNER_HEADERS
    declared: dict[str, list[Declaration]] = defaultdict(list)
    for compound in run_doxygen(sorted(owners), directory):
        for declaration in declarations(compound):
            declared[owners[declaration.file]].append(declaration)
    return {
        name: page(path, name, declared[name])
        for path, name in sorted(headers.items(), key=lambda item: item[1])
    }
