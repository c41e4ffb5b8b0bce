#include "runtime/process/fingerprint.h"

#include <elf.h>
#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "core/os/fd.h"
#include "core/programs/elf_file.h"
#include "runtime/worker/interpreter.h"

namespace troupe {
namespace {

// The linker's build id of the main program, when it has one.
int build_id(dl_phdr_info* info, std::size_t, void* out) {
  if (std::string_view id = loaded_build_id(*info); !id.empty())
    *static_cast<std::uint64_t*>(out) = XXH3_64bits(id.data(), id.size());
  return 1;  // the main program comes first; others do not count
}

std::uint64_t content_hash(const char* path) {
  UniqueFd file(::open(path, O_RDONLY | O_CLOEXEC));
  struct stat info{};
  if (!file || ::fstat(file.get(), &info) != 0 || info.st_size == 0) return 0;
  void* data = ::mmap(nullptr, static_cast<std::size_t>(info.st_size), PROT_READ, MAP_PRIVATE, file.get(), 0);
  if (data == MAP_FAILED) return 0;
  std::uint64_t hash = XXH3_64bits(data, static_cast<std::size_t>(info.st_size));
  ::munmap(data, static_cast<std::size_t>(info.st_size));
  return hash;
}

// Troupe may be linked into a plugin, which then holds the program's actor classes.
int plugin_build_id(dl_phdr_info* info, std::size_t size, void* out) {
  auto own_code = reinterpret_cast<std::uintptr_t>(&plugin_build_id);
  for (int i = 0; i < info->dlpi_phnum && *info->dlpi_name != 0; ++i) {
    const auto& header = info->dlpi_phdr[i];
    if (header.p_type == PT_LOAD && own_code - (info->dlpi_addr + header.p_vaddr) < header.p_memsz) {
      if (!loaded_build_id(*info).empty()) return build_id(info, size, out);
      *static_cast<std::uint64_t*>(out) = content_hash(info->dlpi_name);
      return 1;
    }
  }
  return 0;
}

}  // namespace

std::uint64_t fingerprint() {
  static const std::uint64_t value = [] {
    std::uint64_t id = 0;
    ::dl_iterate_phdr(build_id, &id);
    std::uint64_t plugin = 0;
    ::dl_iterate_phdr(plugin_build_id, &plugin);
    if (interpreter() != nullptr) return plugin;  // The nodes may have other patches of the interpreter.
    return (id != 0 ? id : content_hash("/proc/self/exe")) ^ plugin;
  }();
  return value;
}

std::string executable_path() {
  if (interpreter() != nullptr) return interpreter()->executable;
  char path[4096];
  ssize_t n = ::readlink("/proc/self/exe", path, sizeof path);
  return n > 0 ? std::string(path, static_cast<std::size_t>(n)) : std::string();
}

}  // namespace troupe
