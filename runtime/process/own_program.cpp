#include "runtime/process/own_program.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <link.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <filesystem>
#include <vector>

#include "core/blobs/blob_directory.h"
#include "core/os/fd.h"
#include "core/programs/elf_file.h"
#include "core/programs/library_parts.h"
#include "runtime/process/fingerprint.h"
#include "runtime/process/worker_directory.h"
#include "runtime/worker/interpreter.h"

namespace troupe {
namespace {

std::atomic<std::uint64_t> pieces_read{0};

struct OwnProgram {
  ProgramManifest manifest;
  std::vector<UniqueFd> open_files;  // System libraries are opened on demand, to save descriptors.

  void add(const std::string& path, const std::string& open_as, bool keeps_open) {
    UniqueFd fd(::open(open_as.c_str(), O_RDONLY | O_CLOEXEC));
    auto file = read_elf_file(fd.get());
    if (!file) return;
    manifest.machine = file->machine;
    manifest.files.push_back({path, file->build, file->size});
    open_files.push_back(keeps_open ? std::move(fd) : UniqueFd());
  }
};

std::vector<std::string> needed_libraries() {
  std::vector<std::string> paths;
  ::dl_iterate_phdr(
      [](dl_phdr_info* library, std::size_t, void* out) {
        std::string path = library->dlpi_name;
        if (!path.empty() && !is_host_library(path)) static_cast<decltype(paths)*>(out)->push_back(path);
        return 0;
      },
      &paths);
  for (std::size_t index = 0, loaded = paths.size(); index < loaded; ++index) {
    for (std::string& part : parts_of_library(paths[index])) {
      auto has_its_name = [&](const std::string& path) {
        return path.ends_with(part.substr(part.rfind('/')));
      };
      if (std::ranges::none_of(paths, has_its_name)) paths.push_back(std::move(part));
    }
  }
  return paths;
}

const OwnProgram& own_program() {
  // It is never destroyed, because the control thread serves files while the process exits.
  static const OwnProgram* const program = [] {
    auto* made = new OwnProgram;
    if (interpreter() == nullptr) made->add(executable_path(), "/proc/self/exe", true);
    if (made->manifest.files.empty()) return made;
    for (const std::string& loaded : needed_libraries()) {
      std::filesystem::path absolute = std::filesystem::path(worker_directory()) / loaded;
      std::error_code ignored;
      std::string path =
          std::filesystem::weakly_canonical(absolute.parent_path(), ignored) / absolute.filename();
      made->add(path, absolute, !is_system_library(path));
    }
    return made;
  }();
  return *program;
}

}  // namespace

const ProgramManifest& own_manifest() { return own_program().manifest; }

Result<std::string> read_own_program_file(std::size_t index, std::uint64_t at) {
  const OwnProgram& program = own_program();
  if (index >= program.open_files.size()) {
    return Error(ErrorKind::invalid_argument, fmt::format("the index of a program file must be < {}, got {}",
                                                          program.open_files.size(), index));
  }
  const std::string& path = program.manifest.files[index].path;
  const UniqueFd& kept = program.open_files[index];
  UniqueFd opened(kept ? -1 : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!kept && !opened) return system_error(errno, "the driver cannot open " + path);
  std::string piece(BlobDirectory::kPiece, 0);
  ssize_t size = ::pread((kept ? kept : opened).get(), piece.data(), piece.size(), static_cast<off_t>(at));
  if (size < 0) return system_error(errno, "the driver cannot read " + path);
  piece.resize(static_cast<std::size_t>(size));
  ++pieces_read;
  return piece;
}

std::uint64_t own_program_pieces_read() { return pieces_read; }

}  // namespace troupe
