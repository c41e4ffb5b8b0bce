// Sends a node's telemetry to the head. It samples the machine every two seconds, or less often if that would
// take more than 0.2% of a CPU.
//
// Owner: NodeAgent, whose state and objects outlive it. Thread: the control thread; it samples on another.
#pragma once

#include "core/control/background.h"
#include "core/telemetry/reporter.h"
#include "runtime/agent/node_use.h"

namespace troupe {

class AgentState;
class ObjectService;

class NodeReports {
 public:
  NodeReports(Executor& loop, const AgentState& state, ObjectService* objects,
              std::function<telemetry::Reporter::Head()> head);
  kj::Promise<void> report_shutdown() { return reporter_.flush(true); }  // Announces a graceful shutdown.

 private:
  NodeUse::NodeSnapshot snapshot() const;
  kj::Promise<void> run();

  Executor& loop_;
  const AgentState& state_;
  ObjectService* objects_;  // It is null without an object store.
  NodeUse use_;
  std::vector<telemetry::Use> uses_;  // They are not reported yet.
  telemetry::Reporter reporter_;
  kj::Promise<void> running_{nullptr};
  kj::Duration took_ =
      0 * kj::SECONDS;     // The previous sample's duration, so that a single slow sample is ignored.
  Background background_;  // It is last because it uses the other members.
};

}  // namespace troupe
