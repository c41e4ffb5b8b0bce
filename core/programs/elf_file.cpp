#include "core/programs/elf_file.h"

#include <elfutils/libdwelf.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <gelf.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <span>

#include "core/blobs/hash.h"
#include "core/os/fd.h"

namespace troupe {

Result<ElfFile> read_elf_file(int fd) {
  Error invalid(ErrorKind::invalid_argument, "the file is not a complete 64-bit ELF file");
  static const bool has_library = ::elf_version(EV_CURRENT) != EV_NONE;
  struct stat info{};
  if (!has_library || ::fstat(fd, &info) != 0) return invalid;
  std::unique_ptr<Elf, int (*)(Elf*)> elf(::elf_begin(fd, ELF_C_READ, nullptr), ::elf_end);
  const Elf64_Ehdr* header = ::elf64_getehdr(elf.get());
  if (header == nullptr) return invalid;
  ElfFile file{header->e_machine, {}, {}, static_cast<std::uint64_t>(info.st_size)};
  for (int i = 0; i < header->e_phnum; ++i) {
    GElf_Phdr segment{};
    if (::gelf_getphdr(elf.get(), i, &segment) == nullptr) return invalid;
    bool is_in_file = segment.p_offset <= file.size && segment.p_filesz <= file.size - segment.p_offset;
    if (!is_in_file && segment.p_type == PT_LOAD) return invalid;
    if (segment.p_type != PT_INTERP) continue;
    const Elf_Data* path = ::elf_getdata_rawchunk(elf.get(), static_cast<std::int64_t>(segment.p_offset),
                                                  segment.p_filesz, ELF_T_BYTE);
    if (path == nullptr) return invalid;
    const char* text = static_cast<const char*>(path->d_buf);
    file.interpreter.assign(text, std::find(text, text + path->d_size, 0));
  }
  const void* id = nullptr;
  ssize_t size = ::dwelf_elf_gnu_build_id(elf.get(), &id);
  const auto* bytes = static_cast<const unsigned char*>(id);
  auto build = size > 0 ? fmt::format("{:02x}", fmt::join(bytes, bytes + size, "")) : hash_of_file(fd);
  if (!build) return build.error();
  file.build = *build;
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

std::string_view loaded_build_id(const dl_phdr_info& object) {
  for (const auto& segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    std::size_t alignment = std::max<std::size_t>(segment.p_align, 4);
    auto aligned = [&](std::size_t size) { return (size + alignment - 1) / alignment * alignment; };
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader reports addresses as integers.
    std::string_view notes(reinterpret_cast<const char*>(object.dlpi_addr + segment.p_vaddr),
                           segment.p_memsz);
    for (ElfW(Nhdr) note{}; notes.size() >= sizeof note;) {
      std::memcpy(&note, notes.data(), sizeof note);
      std::size_t content = aligned(sizeof note + note.n_namesz);
      if (content + note.n_descsz > notes.size()) break;
      if (note.n_type == NT_GNU_BUILD_ID && notes.substr(sizeof note).starts_with("GNU"))
        return notes.substr(content, note.n_descsz);
      notes.remove_prefix(std::min(content + aligned(note.n_descsz), notes.size()));
    }
  }
  return {};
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
