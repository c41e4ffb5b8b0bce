// The log of a task: its standard output and standard error in the order in which they were read.
//
// A position counts the bytes of both streams. The log consists of segment files "log.POSITION", named by
// their first byte. A segment is a sequence of frames: the stream (1 or 2), a 32-bit little-endian length,
// and the bytes. Positions that no segment covers were deleted or could not be written. An empty file
// "log-error.ERRNO", which needs no data block, records the latter.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe::node_tasks {

inline constexpr std::string_view kSegmentPrefix = "log.";
inline constexpr std::string_view kWriteErrorPrefix = "log-error.";
inline constexpr std::size_t kFrameHeaderBytes = 5;

inline std::string segment_path(const std::string& directory, std::uint64_t position) {
  return directory + "/" + std::string(kSegmentPrefix) + std::to_string(position);
}

struct LogLimits {
  std::uint64_t segment_bytes = std::uint64_t{1} << 20;
  std::uint64_t kept_bytes = std::uint64_t{63} << 20;  // In addition to the first segment.
};

// The task's supervisor owns the only writer. It is not thread-safe. Bytes that cannot be written become a
// gap.
class LogWriter {
 public:
  explicit LogWriter(std::string directory, LogLimits limits = {})
      : directory_(std::move(directory)), limits_(limits) {}

  void append(bool is_error, std::string_view bytes);
  // Allocates the space in which close() keeps the end of the log if the disk is full.
  void reserve_tail();
  void close();

 private:
  void keep_unwritten(bool is_error, std::string_view bytes, int error_number);
  void open_segment();
  void mark_gap();

  std::string directory_;
  LogLimits limits_;
  std::deque<std::uint64_t> segments_;
  UniqueFd file_;                 // The last segment.
  std::uint64_t in_file_ = 0;     // The payload of its complete frames.
  std::uint64_t file_bytes_ = 0;  // The size of those frames.
  std::uint64_t size_ = 0;
  // The latest bytes of each stream, if they could not be written. Buffered output that follows a traceback
  // must not displace it.
  std::array<std::string, 2> tails_;
  bool has_recorded_error_ = false;
};

// The functions below are thread-safe, block on the file system, and may run while the log is written. They
// fail with not_found if the directory does not exist.

struct LogChunk {
  struct Piece {
    bool is_error = false;
    std::string bytes;
  };
  std::uint64_t start = 0;
  std::vector<Piece> pieces;  // Contiguous, and at most 1 MiB.
  std::uint64_t size = 0;
  int write_error = 0;  // The errno with which a part of the log was lost, or 0.
};

// Reads from the first available byte at or after `position`. If `last_lines` is not 0, it skips everything
// before that many lines at the end.
Result<LogChunk> read_log(const std::string& directory, std::uint64_t position, std::uint32_t last_lines);

// The position and file size of the last segment. It changes whenever the log grows.
using LogStamp = std::pair<std::uint64_t, std::uint64_t>;
Result<LogStamp> log_stamp(const std::string& directory);

struct LogTail {
  std::uint64_t size = 0;
  std::string bytes;  // Contiguous, and ending at `size`.
};

// Returns at most the last 64 KiB, without the bytes before `since`.
Result<LogTail> read_log_tail(const std::string& directory, std::uint64_t since);

// Returns the size of all segment files, or 0 if there are none.
std::uint64_t log_disk_usage(const std::string& directory);

}  // namespace troupe::node_tasks
