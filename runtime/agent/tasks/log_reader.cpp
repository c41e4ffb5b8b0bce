#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "runtime/agent/tasks/task_files.h"
#include "runtime/agent/tasks/task_log.h"

namespace troupe::node_tasks {
namespace {

constexpr std::uint64_t kMaxChunkBytes = std::uint64_t{1} << 20;
constexpr std::size_t kMaxChunkPieces = 20'000;
constexpr std::uint64_t kMaxTailBytes = std::uint64_t{64} << 10;

struct Segment {
  struct Run {
    bool is_error;
    std::uint64_t end;
  };
  std::uint64_t start = 0;
  std::string bytes;
  std::vector<Run> runs;

  std::uint64_t end() const { return start + bytes.size(); }
};

// Returns the numbers that follow the prefix in the names of the directory's files, in ascending order.
Result<std::vector<std::uint64_t>> list_numbers(const std::string& directory, std::string_view prefix) {
  std::vector<std::uint64_t> starts;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    std::string name = at->path().filename().string();
    if (!name.starts_with(prefix)) continue;
    std::uint64_t start = 0;
    const char* last = name.data() + name.size();
    auto parsed = std::from_chars(name.data() + prefix.size(), last, start);
    if (parsed.ec == std::errc{} && parsed.ptr == last) starts.push_back(start);
  }
  if (error == std::errc::no_such_file_or_directory)
    return Error(ErrorKind::not_found, "the node does not have this log");
  if (error) return system_error(error.value(), fmt::format("cannot read directory {}", directory));
  std::sort(starts.begin(), starts.end());
  return starts;
}

Result<std::vector<std::uint64_t>> list_segments(const std::string& directory) {
  return list_numbers(directory, kSegmentPrefix);
}

// A segment that was deleted in the meantime is empty. A partly written frame yields the bytes that it has.
Result<Segment> load_segment(const std::string& directory, std::uint64_t start) {
  Segment segment{start};
  auto content = read_file(segment_path(directory, start));
  if (!content && content.error().kind == ErrorKind::not_found) return segment;
  if (!content) return content.error();
  std::string_view rest = *content;
  while (rest.size() > kFrameHeaderBytes && (rest[0] == '\1' || rest[0] == '\2')) {
    bool is_error = rest[0] == '\2';
    std::size_t length = 0;
    for (std::size_t i = 4; i > 0; --i) length = (length << 8) | static_cast<unsigned char>(rest[i]);
    std::string_view payload = rest.substr(kFrameHeaderBytes, length);
    rest.remove_prefix(kFrameHeaderBytes + payload.size());
    segment.bytes += payload;
    if (segment.runs.empty() || segment.runs.back().is_error != is_error)
      segment.runs.push_back({is_error, 0});
    segment.runs.back().end = segment.end();
  }
  return segment;
}

// The last segment is read only once, so that the view does not change while the log grows.
class LogSnapshot {
 public:
  static Result<LogSnapshot> open(const std::string& directory) {
    auto starts = list_segments(directory);
    if (!starts) return starts.error();
    LogSnapshot log;
    log.directory_ = directory;
    log.starts_ = std::move(*starts);
    if (log.starts_.empty()) return log;
    auto last = load_segment(directory, log.starts_.back());
    if (!last) return last.error();
    log.last_ = std::move(*last);
    return log;
  }

  std::uint64_t size() const { return last_.end(); }
  std::size_t count() const { return starts_.size(); }
  Result<Segment> segment(std::size_t index) const {
    if (index + 1 == starts_.size()) return last_;
    return load_segment(directory_, starts_[index]);
  }
  // Returns the first segment that can have bytes at or after the position.
  std::size_t index_of(std::uint64_t position) const {
    auto after = std::upper_bound(starts_.begin(), starts_.end(), position);
    return after == starts_.begin() ? 0 : static_cast<std::size_t>(after - starts_.begin()) - 1;
  }

 private:
  std::string directory_;
  std::vector<std::uint64_t> starts_;
  Segment last_;
};

Result<std::uint64_t> start_of_last_lines(const LogSnapshot& log, std::uint32_t lines) {
  for (std::size_t index = log.count(); index-- > 0;) {
    auto segment = log.segment(index);
    if (!segment) return segment.error();
    for (std::size_t at = segment->bytes.size(); at-- > 0;) {
      std::uint64_t next = segment->start + at + 1;
      if (segment->bytes[at] != '\n' || next == log.size()) continue;
      if (--lines == 0) return next;
    }
  }
  return std::uint64_t{0};
}

}  // namespace

Result<LogChunk> read_log(const std::string& directory, std::uint64_t position, std::uint32_t last_lines) {
  auto log = LogSnapshot::open(directory);
  if (!log) return log.error();
  if (last_lines > 0) {
    auto start = start_of_last_lines(*log, last_lines);
    if (!start) return start.error();
    position = std::max(position, *start);
  }
  LogChunk chunk{.start = std::max(position, log->size()), .size = log->size()};
  if (auto errors = list_numbers(directory, kWriteErrorPrefix); errors && !errors->empty())
    chunk.write_error = static_cast<int>(errors->front());
  for (std::size_t index = log->index_of(position); index < log->count(); ++index) {
    auto segment = log->segment(index);
    if (!segment) return segment.error();
    if (segment->bytes.empty() || segment->end() <= position) continue;
    if (chunk.pieces.empty()) {
      position = std::max(position, segment->start);
      chunk.start = position;
    }
    if (segment->start > position) break;
    for (const Segment::Run& run : segment->runs) {
      if (run.end <= position) continue;
      std::uint64_t end = std::min(run.end, chunk.start + kMaxChunkBytes);
      chunk.pieces.push_back(
          {run.is_error, segment->bytes.substr(position - segment->start, end - position)});
      position = end;
      if (position - chunk.start >= kMaxChunkBytes || chunk.pieces.size() >= kMaxChunkPieces) return chunk;
    }
  }
  return chunk;
}

Result<LogStamp> log_stamp(const std::string& directory) {
  auto starts = list_segments(directory);
  if (!starts) return starts.error();
  if (starts->empty()) return LogStamp();
  std::error_code error;
  std::uint64_t bytes = std::filesystem::file_size(segment_path(directory, starts->back()), error);
  return LogStamp(starts->back(), error ? 0 : bytes);
}

Result<LogTail> read_log_tail(const std::string& directory, std::uint64_t since) {
  auto log = LogSnapshot::open(directory);
  if (!log) return log.error();
  LogTail tail{log->size()};
  std::uint64_t wanted = std::max(since, tail.size - std::min(tail.size, kMaxTailBytes));
  std::uint64_t start = tail.size;
  for (std::size_t index = log->count(); index > 0 && start > wanted; --index) {
    auto segment = log->segment(index - 1);
    if (!segment) return segment.error();
    if (segment->end() != start) break;
    start = std::max(wanted, segment->start);
    tail.bytes.insert(0, segment->bytes, start - segment->start);
  }
  return tail;
}

std::uint64_t log_disk_usage(const std::string& directory) {
  auto starts = list_segments(directory);
  if (!starts) return 0;
  std::uint64_t total = 0;
  for (std::uint64_t start : *starts) {
    std::error_code error;
    std::uint64_t bytes = std::filesystem::file_size(segment_path(directory, start), error);
    total += error || bytes == 0 ? 1 : bytes;  // An empty segment still records a gap.
  }
  return total;
}

}  // namespace troupe::node_tasks
