// What the dashboard sees of a gateway: a note for each version that it serves.
//
// Owner: the gateway. Thread: its actor's.
#pragma once

#include "actors/serve/scheduler/table.h"

namespace troupe::serve {

class StatusPublisher {
 public:
  void show(const Table& table, const std::string& address);  // often; it does so each second

 private:
  const std::string gateway_ = std::to_string(telemetry::new_arrow());  // several may have one address
  std::set<std::pair<std::string, std::string>> shown_;  // The board and the key of each record.
  std::chrono::steady_clock::time_point due_{};
};

}  // namespace troupe::serve
