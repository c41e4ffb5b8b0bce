#include "core/os/files.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <random>

#include "core/text/units.h"

namespace troupe {
namespace {

Error file_error(const char* action, const std::string& path) {
  int number = errno;
  return system_error(number, fmt::format("cannot {} {}", action, path));
}

}  // namespace

Result<std::string> read_file_part(const std::string& path, std::uint64_t offset, std::uint64_t max_bytes) {
  constexpr std::uint64_t kMinBuffer = 4096;
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat status{};
  if (!file || ::fstat(file.get(), &status) != 0) return file_error("read", path);
  if (offset > 0 && ::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0)
    return file_error("read", path);
  // One byte more than the file has lets the first buffer also find the end.
  auto expected = static_cast<std::uint64_t>(status.st_size);
  expected = std::max(expected - std::min(expected, offset) + 1, kMinBuffer);
  std::string bytes;
  std::size_t size = 0;
  while (size < max_bytes) {
    if (size == bytes.size()) bytes.resize(std::min(std::max(expected, 2 * size), max_bytes));
    ssize_t count = ::read(file.get(), bytes.data() + size, bytes.size() - size);
    if (count == 0) break;
    if (count < 0 && errno != EINTR) return file_error("read", path);
    if (count > 0) size += static_cast<std::size_t>(count);
  }
  bytes.resize(size);
  return bytes;
}

Result<std::string> read_file(const std::string& path, std::uint64_t max_bytes) {
  auto bytes = read_file_part(path, 0, max_bytes == UINT64_MAX ? max_bytes : max_bytes + 1);
  if (!bytes || bytes->size() <= max_bytes) return bytes;
  return Error(ErrorKind::invalid_argument, fmt::format("{} is too large: the maximum is {}", path,
                                                        text::format_size(static_cast<double>(max_bytes))));
}

bool can_use_directory(const std::string& path) {
  std::filesystem::path existing = path;
  while (::faccessat(AT_FDCWD, (existing / ".").c_str(), W_OK, AT_EACCESS) != 0) {
    if (errno != ENOENT || !existing.has_relative_path()) return false;
    existing = existing.parent_path();
  }
  return true;
}

bool write_fully(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    ssize_t count = ::write(descriptor, bytes.data(), bytes.size());
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(count));
  }
  return true;
}

Result<void> sync_path(const std::string& path) {
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file || ::fsync(file.get()) != 0) return file_error("write", path);
  return {};
}

Result<FileReplacement> FileReplacement::begin(const std::string& prefix, const ReplaceOptions& options) {
  std::random_device random;
  std::string path = fmt::format("{}.{:08x}{:08x}", prefix, random(), random());
  UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, options.mode));
  if (!file) return file_error("write", prefix);
  return FileReplacement(std::move(file), std::move(path), options.syncs);
}

FileReplacement::~FileReplacement() {
  if (file_) ::unlink(path_.c_str());
}

Result<void> FileReplacement::append(std::string_view bytes) const {
  if (write_fully(file_.get(), bytes)) return {};
  return file_error("write", path_.substr(0, path_.rfind('.')));
}

Result<void> FileReplacement::commit(const std::string& path) {
  if ((syncs_ && ::fsync(file_.get()) != 0) || ::rename(path_.c_str(), path.c_str()) != 0)
    return file_error("write", path);
  file_.reset();
  // Some file systems cannot flush a directory, and a user may lack the permission to read it.
  if (syncs_) (void)sync_path(std::filesystem::path(path).replace_filename("."));
  return {};
}

Result<void> replace_file(const std::string& path, std::string_view content, const ReplaceOptions& options) {
  auto file = FileReplacement::begin(path, options);
  if (!file) return file.error();
  if (auto written = file->append(content); !written) return written;
  return file->commit(path);
}

}  // namespace troupe
