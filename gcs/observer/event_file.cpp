#include "gcs/observer/event_file.h"

#include "core/os/files.h"

namespace troupe::gcs {

EventFile::EventFile(std::string path, EventLog& log) : path_(std::move(path)), log_(log) {
  std::ifstream in(path_);
  for (std::string line; std::getline(in, line);) log.restore(line);
  rewrite();
}

void EventFile::add(const std::string& line) {
  if (line.empty()) return;
  if (++added_ > 2 * log_.limit()) return rewrite();
  out_.clear();
  out_ << line << '\n' << std::flush;
}

void EventFile::rewrite() {
  std::string content;
  for (const std::string& line : log_.lines()) content.append(line).push_back('\n');
  (void)replace_file(path_, content, {.mode = kSharedFileMode, .syncs = false});
  out_ = std::ofstream(path_, std::ios::app);
  added_ = 0;
}

}  // namespace troupe::gcs
