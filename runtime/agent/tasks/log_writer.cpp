#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <tuple>

#include "runtime/agent/tasks/task_files.h"
#include "runtime/agent/tasks/task_log.h"

namespace troupe::node_tasks {
namespace {

constexpr std::size_t kStreamTailBytes = std::size_t{16} << 10;
constexpr const char* kReservedTailFile = "/log-reserve";

std::string log_frame(bool is_error, std::string_view bytes) {
  std::string frame(1, is_error ? '\2' : '\1');
  for (unsigned shift = 0; shift < 32; shift += 8) frame += static_cast<char>(bytes.size() >> shift);
  return frame.append(bytes);
}

}  // namespace

void LogWriter::append(bool is_error, std::string_view bytes) {
  while (!bytes.empty()) {
    if (!file_ || in_file_ >= limits_.segment_bytes) open_segment();
    std::string_view part = bytes.substr(0, limits_.segment_bytes - in_file_);
    bytes.remove_prefix(part.size());
    size_ += part.size();
    if (file_ && write_fully(file_.get(), log_frame(is_error, part))) {
      in_file_ += part.size();
      file_bytes_ += kFrameHeaderBytes + part.size();
      tails_ = {};
    } else {
      keep_unwritten(is_error, part, errno);
      mark_gap();
    }
  }
}

void LogWriter::keep_unwritten(bool is_error, std::string_view bytes, int error_number) {
  if (!has_recorded_error_) {
    std::string path = directory_ + "/" + std::string(kWriteErrorPrefix) + std::to_string(error_number);
    has_recorded_error_ =
        static_cast<bool>(UniqueFd(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)));
  }
  // The tail replaces the part of the frame that was written.
  if (file_) std::ignore = ::ftruncate(file_.get(), static_cast<off_t>(file_bytes_));
  std::string& tail = tails_[is_error ? 1 : 0];
  tail += bytes;
  tail.erase(0, tail.size() - std::min(tail.size(), kStreamTailBytes));
}

void LogWriter::reserve_tail() {
  UniqueFd file(::open((directory_ + kReservedTailFile).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (file)
    write_fully(file.get(), std::string(tails_.size() * (kFrameHeaderBytes + kStreamTailBytes), '\0'));
}

void LogWriter::close() {
  std::string path = directory_ + kReservedTailFile;
  std::string frames;
  std::uint64_t start = size_;
  for (bool is_error : {false, true}) {
    const std::string& tail = tails_[is_error ? 1 : 0];
    if (!tail.empty()) frames += log_frame(is_error, tail);
    start -= tail.size();
  }
  // Overwriting the file needs no new block. Readers stop at the zeros that follow the frames.
  UniqueFd file(frames.empty() ? -1 : ::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (!file || !write_fully(file.get(), frames) ||
      ::rename(path.c_str(), segment_path(directory_, start).c_str()) != 0)
    ::unlink(path.c_str());
}

void LogWriter::open_segment() {
  while (segments_.size() > 2 && size_ - segments_[2] >= limits_.kept_bytes) {
    ::unlink(segment_path(directory_, segments_[1]).c_str());
    segments_.erase(segments_.begin() + 1);
  }
  in_file_ = file_bytes_ = 0;
  file_.reset(
      ::open(segment_path(directory_, size_).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (file_) segments_.push_back(size_);
}

// An empty segment at the current position needs no data block, and tells readers how much was lost.
void LogWriter::mark_gap() {
  if (file_ && in_file_ == 0) {
    ::unlink(segment_path(directory_, segments_.back()).c_str());
    segments_.pop_back();
  }
  open_segment();
}

}  // namespace troupe::node_tasks
