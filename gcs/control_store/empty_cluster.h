// The cluster as if nothing ran on it, together with the nodes that the autoscaler could add. It answers
// whether a request could ever be granted.
//
// Owner: one decision, during which the control store must not change. Thread: the owner's.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "gcs/control_store/types.h"

namespace troupe::gcs {

class ControlStore;

enum class Chance : std::uint8_t {
  now,
  later,
  never
};  // `later` requires a node that has not been launched.

class EmptyCluster {
 public:
  explicit EmptyCluster(const ControlStore& core);
  EmptyCluster(const EmptyCluster&) = delete;
  EmptyCluster& operator=(const EmptyCluster&) = delete;

  Chance judge(const GangSpec& spec) const;
  void expect(const NodeInfo& node);  // It counts like a node that can be launched.
  NodeSlots* slots_of(NodeId node);   // For work that is assumed to stay. It is null for an unknown node.

 private:
  bool fits(const Demand& demand, const std::vector<Host>& hosts) const;

  const ControlStore& core_;
  std::vector<std::pair<NodeId, NodeSlots>> slots_;
  std::vector<Host> hosts_;
  std::vector<std::pair<NodeSlots, std::uint32_t>> types_;  // The launchable node types and their counts.
};

}  // namespace troupe::gcs
