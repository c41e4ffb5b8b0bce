// Publishes a gateway's status for the dashboard, with one record for each version that it serves.
//
// Owner: the gateway. Thread: its actor's.
#pragma once

#include "actors/serve/scheduler/table.h"
#include "troupe/context.h"

namespace troupe::serve {

class StatusPublisher {
 public:
  void show(const Table& table, const std::string& address);  // It publishes at most once per second.

 private:
  const std::string gateway_ = std::to_string(telemetry::new_arrow());  // Gateways may share an address.
  const std::string node_ = context().node_name();
  const JobId job_ = context().job();
  std::set<std::pair<std::string, std::string>> shown_;  // The board and the key of each record.
  std::chrono::steady_clock::time_point due_{};
};

}  // namespace troupe::serve
