#include "gcs/observer/event_file.h"

#include <cstdio>

namespace troupe::gcs {

EventFile::EventFile(std::string path, EventLog& log) : path_(std::move(path)), log_(log) {
  std::ifstream in(path_);
  for (std::string line; std::getline(in, line);) log.restore(line);
  write_anew();
}

void EventFile::add(const std::string& line) {
  if (line.empty()) return;
  if (++added_ > 2 * EventLog::kKept) return write_anew();
  out_.clear();
  out_ << line << '\n' << std::flush;
}

void EventFile::write_anew() {
  std::string aside = path_ + ".new";
  std::ofstream fresh(aside);
  for (const std::string& line : log_.lines()) fresh << line << '\n';
  if (!fresh.flush() || std::rename(aside.c_str(), path_.c_str()) != 0) std::remove(aside.c_str());
  out_ = std::ofstream(path_, std::ios::app);
  added_ = 0;
}

}  // namespace troupe::gcs
