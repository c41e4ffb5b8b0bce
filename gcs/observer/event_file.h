// The events as a log file, a line of JSON each, from which the next head on this state begins.
//
// Owner: the observer. Thread: the control thread. A disk that is full loses lines, and nothing else.
#pragma once

#include <fstream>
#include <string>

#include "gcs/observer/event_log.h"

namespace troupe::gcs {

class EventFile {
 public:
  EventFile(std::string path, EventLog& log);  // restores it
  void add(const std::string& line);           // one that the log has just kept

 private:
  void write_anew();

  std::string path_;
  const EventLog& log_;
  std::ofstream out_;
  std::size_t added_ = 0;
};

}  // namespace troupe::gcs
