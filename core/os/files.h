// Reads, writes and atomically replaces files.
//
// Any thread may call the functions, which block on the file system. Every error names the path and carries
// its errno.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

// Reads to the end, so it also works for pipes and for files in /proc. Fails with not_found if the file does
// not exist, and with invalid_argument if it has more than `max_bytes`.
Result<std::string> read_file(const std::string& path, std::uint64_t max_bytes = UINT64_MAX);
// Returns fewer than `max_bytes` only at the end of the file. The file must support seeking.
Result<std::string> read_file_part(const std::string& path, std::uint64_t offset, std::uint64_t max_bytes);

// Returns whether the effective user can write to the directory, or can create it with its parents.
bool can_use_directory(const std::string& path);

// Returns false, with errno set, if not all bytes were written.
bool write_fully(int descriptor, std::string_view bytes);
// Flushes a file, or the entries of a directory, to the disk.
Result<void> sync_path(const std::string& path);

struct ReplaceOptions {
  mode_t mode = 0600;  // The umask applies.
  // Without this, readers still see the old or the new content, but a power failure may leave neither.
  bool syncs = true;
};
inline constexpr mode_t kSharedFileMode = 0666;

// A temporary file that replaces another in commit(), and is otherwise removed. One thread at a time may use
// it. Several threads and processes may replace the same file at once.
class FileReplacement {
 public:
  // The temporary file's path starts with `prefix`, which must be on the file system of the final path.
  static Result<FileReplacement> begin(const std::string& prefix, const ReplaceOptions& options = {});
  FileReplacement(FileReplacement&&) noexcept = default;
  FileReplacement& operator=(FileReplacement&&) = delete;
  ~FileReplacement();

  int descriptor() const { return file_.get(); }
  Result<void> append(std::string_view bytes) const;
  Result<void> commit(const std::string& path);

 private:
  FileReplacement(UniqueFd file, std::string path, bool syncs)
      : file_(std::move(file)), path_(std::move(path)), syncs_(syncs) {}

  UniqueFd file_;  // It is open until the commit.
  std::string path_;
  bool syncs_;
};

Result<void> replace_file(const std::string& path, std::string_view content,
                          const ReplaceOptions& options = {});

}  // namespace troupe
