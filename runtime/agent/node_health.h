// Runs a node's health checks periodically, and reports the faults until the head has confirmed them.
//
// Owner: NodeAgent. Thread: the control thread. The checks run on other threads.
#pragma once

#include <atomic>
#include <map>
#include <memory>

#include "core/telemetry/reporter.h"
#include "runtime/agent/hardware_monitor.h"
#include "runtime/agent/node_agent.h"

namespace troupe {

class NodeHealth {
 public:
  // The options must outlive this object.
  NodeHealth(Executor& loop, const NodeAgent::Options& options,
             std::function<telemetry::Reporter::Head()> head);

 private:
  struct CommandRun {
    std::atomic<bool> is_done{false};
    std::optional<std::string> failure;
  };
  using FaultKey = std::pair<int, std::string>;

  kj::Promise<void> run();
  void poll_hardware(kj::Duration interval);
  void poll_command();
  void add(DetectedFault fault);
  kj::Promise<void> report();

  Executor& loop_;
  const NodeAgent::Options& options_;
  std::function<telemetry::Reporter::Head()> head_;
  HardwareMonitor hardware_;
  std::uint64_t hardware_rounds_ = 0;
  kj::Duration hardware_silence_ = 0 * kj::SECONDS;
  std::shared_ptr<CommandRun> command_;
  kj::TimePoint next_command_;
  bool has_command_failed_ = false;  // In its previous run.
  std::map<FaultKey, DetectedFault> unreported_;
  bool may_have_disk_fault_ = true;  // The head remembers the faults of an earlier agent with this name.
  kj::Promise<void> running_{nullptr};
};

}  // namespace troupe
