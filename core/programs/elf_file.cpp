#include "core/programs/elf_file.h"

#include <elf.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <span>
#include <string_view>

#include "core/blobs/hash.h"
#include "core/os/fd.h"

namespace troupe {
namespace {

constexpr std::size_t kMaxSegmentRead = std::size_t{1} << 20;

// Returns fewer bytes at the end of the file or after an error.
std::string read_at(int fd, std::uint64_t offset, std::uint64_t size) {
  std::string bytes(std::min<std::uint64_t>(size, kMaxSegmentRead), 0);
  ssize_t count = ::pread(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
  bytes.resize(count > 0 ? static_cast<std::size_t>(count) : 0);
  return bytes;
}

template <class T>
bool read_struct(std::string_view bytes, std::size_t offset, T& out) {
  if (offset > bytes.size() || bytes.size() - offset < sizeof out) return false;
  std::memcpy(&out, bytes.data() + offset, sizeof out);
  return true;
}

std::string build_id_in(std::string_view notes, std::size_t alignment) {
  auto aligned = [&](std::size_t offset) { return (offset + alignment - 1) / alignment * alignment; };
  Elf64_Nhdr note{};
  for (std::size_t at = 0; read_struct(notes, at, note);) {
    std::size_t data = aligned(at + sizeof note + note.n_namesz);
    if (data + note.n_descsz > notes.size()) break;
    bool is_gnu =
        note.n_namesz == sizeof ELF_NOTE_GNU && notes.substr(at + sizeof note).starts_with(ELF_NOTE_GNU);
    if (is_gnu && note.n_type == NT_GNU_BUILD_ID) {
      std::span id(reinterpret_cast<const unsigned char*>(notes.data()) + data, note.n_descsz);
      return fmt::format("{:02x}", fmt::join(id, ""));
    }
    at = aligned(data + note.n_descsz);
  }
  return {};
}

std::string hash_of_content(int fd, std::uint64_t size) {
  Hash hash;
  for (std::uint64_t at = 0;;) {
    std::string piece = read_at(fd, at, size - at);
    if (piece.empty()) return hash.digits();
    hash.add(piece);
    at += piece.size();
  }
}

}  // namespace

Result<ElfFile> read_elf_file(int fd) {
  Error invalid(ErrorKind::invalid_argument, "the file is not a complete 64-bit ELF file");
  struct stat info {};
  Elf64_Ehdr header{};
  if (::fstat(fd, &info) != 0 || !read_struct(read_at(fd, 0, sizeof header), 0, header)) return invalid;
  if (std::memcmp(header.e_ident, ELFMAG, SELFMAG) != 0 || header.e_ident[EI_CLASS] != ELFCLASS64)
    return invalid;
  ElfFile file{header.e_machine, {}, {}, static_cast<std::uint64_t>(info.st_size)};
  std::string table = read_at(fd, header.e_phoff, header.e_phnum * sizeof(Elf64_Phdr));
  for (std::size_t i = 0; i < header.e_phnum; ++i) {
    Elf64_Phdr segment{};
    if (!read_struct(table, i * sizeof segment, segment)) return invalid;
    bool is_in_file = segment.p_offset <= file.size && segment.p_filesz <= file.size - segment.p_offset;
    if (!is_in_file && segment.p_type == PT_LOAD) return invalid;
    if (segment.p_type == PT_NOTE && file.build.empty())
      file.build = build_id_in(read_at(fd, segment.p_offset, segment.p_filesz), segment.p_align == 8 ? 8 : 4);
    if (segment.p_type == PT_INTERP) {
      file.interpreter = read_at(fd, segment.p_offset, segment.p_filesz);
      file.interpreter.resize(std::strlen(file.interpreter.c_str()));
    }
  }
  if (file.build.empty()) file.build = hash_of_content(fd, file.size);
  return file;
}

Result<ElfFile> read_elf_file(const std::string& path) {
  UniqueFd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!fd) return system_error(errno, "cannot read " + path);
  return read_elf_file(fd.get());
}

bool has_build(const std::string& path, const std::string& build) {
  auto file = read_elf_file(path);
  return file && file->build == build;
}

std::string machine_name(std::uint16_t machine) {
  switch (machine) {
    case EM_X86_64:
      return "x86-64";
    case EM_AARCH64:
      return "AArch64";
    case EM_PPC64:
      return "PowerPC 64";
    case EM_RISCV:
      return "RISC-V";
    default:
      return fmt::format("ELF machine type {}", machine);
  }
}

}  // namespace troupe
