// Reads the identity of an executable or a shared library. Thread-safe; blocks on the disk.
#pragma once

#include <link.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

struct ElfFile {
  std::uint16_t machine = 0;  // The e_machine field of the header.
  // The linker's build ID in hexadecimal digits, which `strip` preserves, or else a hash of the content.
  std::string build;
  std::string interpreter;  // The dynamic loader. It is empty for libraries and static executables.
  std::uint64_t size = 0;
};

// Fails with invalid_argument if the file is not a complete 64-bit ELF file.
Result<ElfFile> read_elf_file(int fd);
Result<ElfFile> read_elf_file(const std::string& path);

bool has_build(const std::string& path, const std::string& build);

// Returns the raw build ID of an object that this process has loaded, or an empty view. Unlike the file, the
// memory cannot have been replaced.
std::string_view loaded_build_id(const dl_phdr_info& object);

// Returns a name such as "x86-64".
std::string machine_name(std::uint16_t machine);

}  // namespace troupe
