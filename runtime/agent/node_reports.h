// A node's reports to the head. It looks at its machine every two seconds, and less often where that would
// take more than a five-hundredth of a processor.
//
// Owner: NodeAgent, whose state and objects outlive it. Thread: the control thread; it looks on another.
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
  kj::Promise<void> report_shutdown() { return reporter_.flush(true); }  // the node ends as it was asked to

 private:
  NodeUse::NodeSnapshot facts() const;
  kj::Promise<void> run();

  Executor& loop_;
  const AgentState& state_;
  ObjectService* objects_;  // null: it has none
  NodeUse use_;
  std::vector<telemetry::Use> uses_;  // not told yet
  telemetry::Reporter reporter_;
  kj::Promise<void> running_{nullptr};
  kj::Duration took_ =
      0 * kj::SECONDS;     // the look before: a single slow one, as NVML's first, does not count
  Background background_;  // ends first: it uses the others
};

}  // namespace troupe
