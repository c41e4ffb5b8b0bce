// The faults of one node, and the eviction that they have started (docs/operations/health.md). It is pure.
//
// Owner: the node's record. Thread: the owner's. Errors: none.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gcs/control_store/types.h"

namespace troupe::gcs {

class NodeHealth {
 public:
  NodeHealth() = default;
  explicit NodeHealth(std::vector<NodeFault> faults) : faults_(std::move(faults)) {}

  // These two return whether anything has changed. A fault is identified by its GPU and its cause.
  bool add(NodeFault fault, std::int32_t gpu_count, Time now);
  bool end(const NodeFault& fault);
  void clear() { faults_.clear(); }

  const std::vector<NodeFault>& faults() const { return faults_; }
  bool has_faults() const { return !faults_.empty(); }
  bool has_cause(const std::string& cause) const;
  bool is_in_service(std::int32_t gpu) const;
  bool closes_node(bool is_autoscaled) const;
  const NodeFault* evicting_fault() const;  // Returns the fault for which all work should leave, or null.

  // Unlike a drain, a fault evicts only the actors that can continue elsewhere.
  void begin_eviction(std::set<ActorId> actors) { evicted_ = std::move(actors); }
  void end_eviction() { evicted_.reset(); }
  bool is_evicting() const { return evicted_.has_value(); }
  bool spares(ActorId actor) const { return evicted_ && !evicted_->contains(actor); }
  std::string why_work_leaves(const std::string& node_name) const;

 private:
  std::vector<NodeFault> faults_;
  std::optional<std::set<ActorId>> evicted_;
};

}  // namespace troupe::gcs
