"""Adapts static libraries to the linkers of older distributions.

Recent assemblers mark `push symbol@GOTPCREL(%rip)` as an instruction that the linker may optimize. Older versions of GNU ld, such
as 2.40, then silently turn it into a call of the symbol. conda-forge's own libraries may have the mark too, so no flag avoids it."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path

SHT_RELA = 4
R_X86_64_GOTPCREL = 9
R_X86_64_GOTPCRELX = 41
R_X86_64_REX_GOTPCRELX = 42
PUSH = b"\xff\x35"


def members_of(archive: memoryview) -> Iterator[memoryview]:
    position = len(b"!<arch>\n")
    while position < len(archive):
        size = int(bytes(archive[position + 48 : position + 58]))
        position += 60
        yield archive[position : position + size]
        position += size + size % 2


def unmark_pushes_of_object(elf: memoryview) -> None:
    (table,) = struct.unpack_from("<Q", elf, 0x28)
    entry_size, count = struct.unpack_from("<HH", elf, 0x3A)

    def section(index: int) -> tuple[int, ...]:
        """Returns its type, offset, size, and the section that it applies to."""
        return struct.unpack_from("<4xI16xQQ4xI", elf, table + index * entry_size)

    for index in range(count or section(0)[2]):
        kind, offset, size, target = section(index)
        if kind != SHT_RELA:
            continue
        code = section(target)[1]
        for number, (place, relocation) in enumerate(
            struct.iter_unpack("<QI12x", elf[offset : offset + size])
        ):
            if (
                relocation in (R_X86_64_GOTPCRELX, R_X86_64_REX_GOTPCRELX)
                and elf[code + place - len(PUSH) : code + place] == PUSH
            ):
                struct.pack_into("<I", elf, offset + 24 * number + 8, R_X86_64_GOTPCREL)


def unmark_pushes(library: Path) -> None:
    content = bytearray(library.read_bytes())
    for member in members_of(memoryview(content)):
        if member[:4] == b"\x7fELF":
            unmark_pushes_of_object(member)
    library.write_bytes(content)
