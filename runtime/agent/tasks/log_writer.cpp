#include <fcntl.h>

#include <algorithm>
#include <cstdio>

#include "runtime/agent/tasks/task_files.h"
#include "runtime/agent/tasks/task_log.h"

namespace troupe::node_tasks {

void LogWriter::append(bool is_error, std::string_view bytes) {
  while (!bytes.empty()) {
    if (!file_ || in_file_ >= limits_.segment_bytes) open_segment();
    std::string_view part = bytes.substr(0, limits_.segment_bytes - in_file_);
    bytes.remove_prefix(part.size());
    std::string frame(1, is_error ? '\2' : '\1');
    for (unsigned shift = 0; shift < 32; shift += 8) frame += static_cast<char>(part.size() >> shift);
    frame += part;
    size_ += part.size();
    if (file_ && write_fully(file_.get(), frame))
      in_file_ += part.size();
    else
      mark_gap();
  }
}

void LogWriter::open_segment() {
  while (segments_.size() > 2 && size_ - segments_[2] >= limits_.kept_bytes) {
    ::unlink(segment_path(directory_, segments_[1]).c_str());
    segments_.erase(segments_.begin() + 1);
  }
  in_file_ = 0;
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
