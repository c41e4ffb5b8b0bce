// Executables and shared libraries, as a user submits them.
#include <elf.h>

#include <cstddef>
#include <cstring>
#include <string>

#include "core/programs/elf_file.h"
#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::elf_target {
namespace {

template <class T>
std::string bytes_of(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

std::string note(std::uint32_t type, const std::string& content) {
  Elf64_Nhdr header{sizeof ELF_NOTE_GNU, static_cast<Elf64_Word>(content.size()), type};
  return bytes_of(header) + std::string(ELF_NOTE_GNU, sizeof ELF_NOTE_GNU) + content;
}

struct Segment {
  std::uint32_t type;
  std::uint64_t alignment;
  std::string content;
};

Input elf_of(const std::vector<Segment>& segments) {
  Elf64_Ehdr header{};
  std::memcpy(header.e_ident, ELFMAG, SELFMAG);
  header.e_ident[EI_CLASS] = ELFCLASS64;
  header.e_ident[EI_DATA] = ELFDATA2LSB;
  header.e_machine = EM_X86_64;
  header.e_phoff = sizeof header;
  header.e_phentsize = sizeof(Elf64_Phdr);
  header.e_phnum = static_cast<Elf64_Half>(segments.size());
  std::string table;
  std::string contents;
  for (const Segment& segment : segments) {
    Elf64_Phdr entry{};
    entry.p_type = segment.type;
    entry.p_offset = sizeof header + segments.size() * sizeof entry + contents.size();
    entry.p_filesz = segment.content.size();
    entry.p_align = segment.alignment;
    table += bytes_of(entry);
    contents += segment.content;
  }
  return input_of(bytes_of(header) + table + contents);
}

void check_segments(std::span<const std::uint8_t> input) {
  Elf64_Ehdr header{};
  require(input.size() >= sizeof header, "an accepted file has a header");
  std::memcpy(&header, input.data(), sizeof header);
  for (std::size_t i = 0; i < header.e_phnum; ++i) {
    Elf64_Phdr segment{};
    require(header.e_phoff <= input.size() && header.e_phoff + (i + 1) * sizeof segment <= input.size(),
            "an accepted file has all its program headers");
    std::memcpy(&segment, &input[header.e_phoff + i * sizeof segment], sizeof segment);
    if (segment.p_type != PT_LOAD) continue;
    require(segment.p_offset <= input.size() && segment.p_filesz <= input.size() - segment.p_offset,
            "an accepted file has all its loadable segments");
  }
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  Result<ElfFile> file = read_elf_file(MemoryFile(text_of(input)).path());
  if (!file) {
    require(file.error().kind == ErrorKind::invalid_argument, "a damaged file is an invalid argument");
    return;
  }
  mark_accepted();
  require(file->size == input.size(), "the size is that of the file");
  require(!file->build.empty() && file->build.find_first_not_of("0123456789abcdef") == std::string::npos,
          "the build ID consists of hexadecimal digits");
  require(text_of(input).find(file->interpreter) != std::string::npos, "the interpreter is part of the file");
  require(!machine_name(file->machine).empty(), "every machine has a name");
  check_segments(input);
}

std::vector<Input> seeds() {
  Segment code{PT_LOAD, 8, "the program code"};
  Segment interpreter{PT_INTERP, 1, std::string("/lib/ld.so\0\0\0\0\0\0", 16)};
  std::string build_id = note(NT_GNU_BUILD_ID, "0123456789abcdef");
  Input wraps_around = elf_of({code});
  std::memset(&wraps_around[sizeof(Elf64_Ehdr) + offsetof(Elf64_Phdr, p_filesz)], 0xff, sizeof(Elf64_Xword));
  return {wraps_around, elf_of({interpreter, code, {PT_NOTE, 4, note(NT_GNU_ABI_TAG, "abcd") + build_id}}),
          elf_of({{PT_NOTE, 8, note(NT_GNU_PROPERTY_TYPE_0, "property")}, {PT_NOTE, 8, build_id}, code}),
          elf_of({code}), elf_of({})};
}

const bool kIsRegistered = register_target({"elf", run, seeds});

}  // namespace troupe::fuzz::elf_target
