// The places of a cluster while a decision is made: what is tried here changes no node. Internal to
// gcs/queue.
//
// A room may stand on the hosts of another one, which then must outlive it and stay as it is.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "gcs/queue/gang.h"

namespace troupe::gcs::queue {

class Capacity {
 public:
  explicit Capacity(std::vector<Host> hosts);  // in the order of their ids
  Capacity(const Capacity& below);             // stands on it
  Capacity(Capacity&&) = default;

  std::optional<std::vector<NodeId>> plan(const Shape& shape) const { return shape.plan_on(hosts_); }
  // The same, for a room that is asked often: single bundles are found by an index.
  std::optional<std::vector<NodeId>> plan_often(const Shape& shape);
  // Precondition: it fits there.
  std::vector<BundlePlace> take(const Shape& shape, const std::vector<NodeId>& nodes);
  // False, and nothing is taken: it does not fit there.
  bool take_if_free(const Shape& shape, const std::vector<NodeId>& nodes);
  void give_back(const Shape& shape, const std::vector<BundlePlace>& places);  // but for nodes that are gone
  void hold(NodeId node, const Resources& wanted);                             // as much of it as is free
  void show(NodeId node, const NodeSlots& slots);  // in place of what was there; they must outlive this

  const NodeSlots* slots(NodeId node) const;  // null: it is gone
  std::size_t find(NodeId node) const;        // its place among them; their number: it is gone
  const std::vector<Host>& hosts() const { return hosts_; }

 private:
  struct Tight {
    std::int64_t gpu = 0;  // free ones
    std::uint32_t live = 0, host = 0;
    bool operator<(const Tight& other) const {
      return std::tie(gpu, live, host) < std::tie(other.gpu, other.live, other.host);
    }
  };
  Tight tight(std::size_t host) const;
  void changed(std::size_t host);
  NodeSlots& own(std::size_t host);

  std::vector<Host> hosts_;
  std::deque<NodeSlots> copies_;
  std::vector<NodeSlots*> own_;  // of each host; null: it is not changed here
  std::vector<Tight> keys_;      // of each host; empty: there is no index yet
  std::vector<Tight> tightest_;  // the same, in order
  int topology_plans_ = 0;       // Of single bundles.
};

// Takes what is free of `wanted`; of GPUs whole ones.
void hold_free(NodeSlots& slots, const Resources& wanted);

// What a gang takes on each node.
std::vector<Held> sum_by_node(const Shape& shape, const std::vector<NodeId>& nodes);

}  // namespace troupe::gcs::queue
