// Samples the usage of a node's machine, GPUs and workers, and publishes it as gauges, a note and alerts.
//
// Owner: NodeReports. Thread: one that may block.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/telemetry/report.h"
#include "core/telemetry/series.h"

namespace troupe {

class NodeUse {
 public:
  // The agent's state at the time of a sample.
  struct NodeSnapshot {
    std::string name, directory;
    std::map<std::uint64_t, pid_t> workers;  // by process
    std::vector<std::string> holders;        // The holder of each GPU, or empty if it is free.
    std::chrono::milliseconds gpu_idle{};    // A reserved GPU that is idle this long raises an alert.
    double objects = 0, object_bytes = 0, spilled_bytes = 0;
  };
  std::vector<telemetry::Use> sample(const NodeSnapshot& snapshot);

 private:
  using Clock = std::chrono::steady_clock;
  void set(const char* name, const char* help, double value, telemetry::Labels labels = {});
  void rename(const NodeSnapshot& snapshot);
  std::string sample_gpus(const NodeSnapshot& snapshot);
  std::string sample_disk(const std::string& directory);  // Returns fields of the note.
  void add_to_history(double cpu, double memory, double network);

  std::string name_;
  std::set<telemetry::Series*> gauges_;
  Clock::time_point sampled_at_ = Clock::now();
  double busy_ = 0, ticks_ = 0;  // The machine's ticks at the last sample.
  double network_bytes_ = -1;
  std::deque<std::string> history_;
  Clock::time_point history_due_{};
  std::map<std::uint64_t, double> seconds_;     // The CPU time of each worker.
  std::map<unsigned, Clock::time_point> idle_;  // Since when each reserved GPU is idle.
};

}  // namespace troupe
