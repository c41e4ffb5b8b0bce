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

  // Resolves when the first checks have run, or after a short time. A healthy node then joins ready for work.
  kj::Promise<void> await_first_checks();
  // Returns whether the head must keep the node closed until a report says that it was checked.
  bool begin_join();
  // Closes the node for a while. The head gets this before any later message of the node.
  void report_start_failure(const std::string& reason);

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
  bool has_passed_checks() const;
  kj::Promise<void> await_checks_until(kj::TimePoint end);
  kj::Promise<void> report();

  Executor& loop_;
  const NodeAgent::Options& options_;
  std::function<telemetry::Reporter::Head()> head_;
  HardwareMonitor hardware_;
  std::uint64_t hardware_rounds_ = 0;
  kj::Duration hardware_silence_ = 0 * kj::SECONDS;
  std::shared_ptr<CommandRun> command_;
  kj::TimePoint next_command_;
  bool has_command_failed_ = false;     // In its previous run.
  bool has_command_concluded_ = false;  // It has passed once, or has become a fault.
  bool is_reported_unchecked_ = false;
  // When the fault of a failed start ends. An earlier agent with this name may have left one.
  std::optional<kj::TimePoint> start_failure_ends_;
  std::map<FaultKey, DetectedFault> unreported_;
  bool may_have_disk_fault_ = true;  // The head remembers the faults of an earlier agent with this name.
  kj::Promise<void> running_{nullptr}, sending_{nullptr};
};

}  // namespace troupe
