// A scratch view of the cluster's free resources during a decision. It changes no node. Internal to
// gcs/queue.
//
// A Capacity may overlay the hosts of another, which must then outlive it and remain unchanged.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "gcs/queue/gang.h"

namespace troupe::gcs::queue {

class Capacity {
 public:
  explicit Capacity(std::vector<Host> hosts);  // The hosts must be sorted by ID.
  Capacity(const Capacity& below);             // Creates an overlay.
  Capacity(Capacity&&) = default;

  std::optional<std::vector<NodeId>> plan(const Shape& shape) const { return shape.plan_on(hosts_); }
  // Like plan(), but for frequent calls: it finds nodes for single bundles through an index.
  std::optional<std::vector<NodeId>> plan_often(const Shape& shape);
  // Precondition: the shape fits on these nodes.
  std::vector<BundlePlace> take(const Shape& shape, const std::vector<NodeId>& nodes);
  // Returns false, and takes nothing, if the shape does not fit on these nodes.
  bool take_if_free(const Shape& shape, const std::vector<NodeId>& nodes);
  // Skips removed nodes. CPUs that the gang has lent are free already.
  void give_back(const Shape& shape, const std::vector<BundlePlace>& places, bool has_lent_cpus = false);
  void hold(NodeId node, const Resources& wanted);  // Takes the part that is free.
  void show(NodeId node, const NodeSlots& slots);   // Overrides its slots. They must outlive this object.

  const NodeSlots* slots(NodeId node) const;  // Returns null for a removed node.
  std::size_t find(NodeId node) const;        // Returns the node's index, or the number of hosts.
  const std::vector<Host>& hosts() const { return hosts_; }

 private:
  struct Tight {
    std::int64_t gpu = 0;  // The free GPUs.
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
  std::vector<NodeSlots*> own_;  // The modified copy of each host's slots, or null.
  std::vector<Tight> keys_;      // The key of each host. It is empty until the index is built.
  std::vector<Tight> tightest_;  // The same keys, sorted.
  int topology_plans_ = 0;       // The number of such plans for single bundles.
};

// Takes the free part of `wanted`. It takes only whole GPUs.
void hold_free(NodeSlots& slots, const Resources& wanted);

// Returns the gang's total resources on each node.
std::vector<Held> sum_by_node(const Shape& shape, const std::vector<NodeId>& nodes);

}  // namespace troupe::gcs::queue
