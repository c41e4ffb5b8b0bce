// Persists the events as JSON lines, from which the next head with the same state restores them.
//
// Owner: the observer. Thread: the control thread. A full disk only loses lines.
#pragma once

#include <fstream>
#include <string>

#include "gcs/observer/event_log.h"

namespace troupe::gcs {

class EventFile {
 public:
  EventFile(std::string path, EventLog& log);  // Restores `log` from the file.
  void add(const std::string& line);           // Appends a line that was just added to the log.

 private:
  void rewrite();

  std::string path_;
  const EventLog& log_;
  std::ofstream out_;
  std::size_t added_ = 0;
};

}  // namespace troupe::gcs
