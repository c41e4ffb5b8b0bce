// Looks at what a node's machine, GPUs and workers use, and makes gauges, a note and alarms of it.
//
// Owner: NodeReports. Thread: one that may block.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/telemetry/report.h"
#include "core/telemetry/series.h"

namespace troupe {

class NodeUse {
 public:
  // What the agent knows.
  struct NodeSnapshot {
    std::string name, directory;
    std::map<std::uint64_t, pid_t> workers;  // by process
    std::vector<std::string> holders;        // of each GPU; empty: it is free
    std::chrono::milliseconds gpu_idle{};    // from when on that is an alarm
    double objects = 0, object_bytes = 0, spilled_bytes = 0;
  };
  std::vector<telemetry::Use> look(const NodeSnapshot& facts);

 private:
  using Clock = std::chrono::steady_clock;
  void set(const char* name, const char* help, double value, telemetry::Labels labels = {});
  void rename(const NodeSnapshot& facts);
  std::string look_at_gpus(const NodeSnapshot& facts);
  void look_at_disk(const std::string& directory);

  std::string name_;
  std::set<telemetry::Series*> gauges_;
  Clock::time_point looked_ = Clock::now();
  double busy_ = 0, ticks_ = 0;                 // of the machine, until then
  std::map<std::uint64_t, double> seconds_;     // of each worker
  std::map<unsigned, Clock::time_point> idle_;  // GPUs that are reserved, since when
};

}  // namespace troupe
