// Assigns pending work to nodes: first to existing and starting nodes, then to the cheapest nodes that may be
// launched. It is pure and deterministic.
//
// It uses first fit, so the caller should order the requests by the rarest resource. Owner and thread: the
// caller's. No method fails.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"
#include "gcs/placement/node_filter.h"
#include "gcs/placement/node_slots.h"
#include "gcs/queue/limit_budget.h"

namespace troupe::gcs {

// A pending request: `count` identical gangs or actors.
struct Wish {
  std::vector<Resources> bundles;
  Strategy strategy = Strategy::pack;
  std::uint64_t count = 1;
  std::string who;             // Describes the requester in messages.
  Time duration = 0;           // Its nodes must last this long.
  std::string level = {};      // Unless it is empty, all its nodes are in one domain of this level.
  TopologyLevels levels = {};  // They are set together with `level`.
  NodeFilter filter = {};
  LimitBudget::Claim claim = {};
};

class NodePlan {
 public:
  static constexpr Time kUnlimited = INT64_MAX;

  // Allows up to `launches_left` launches of the type, which must outlive the plan.
  void offer(const NodeType& type, std::uint32_t launches_left, bool is_late = false);
  // Adds an existing or starting node with its free resources. Nodes are used in the order of these calls.
  // `time_left` is the time until the node expires.
  std::size_t add(const NodeSlots& free, Time time_left = kUnlimited, NodeId id = {}, bool is_late = false);

  // Returns how many of its `count` requests, up to `max`, were placed. The others reserve nothing.
  std::uint64_t serve(const Wish& wish, std::uint64_t max = UINT64_MAX);
  void use_late_nodes() { uses_late_ = true; }  // Until then, nodes and types with `is_late` get no work.

  bool is_used(std::size_t node) const { return nodes_[node].uses != 0; }
  // Returns the launches that were planned since the last call.
  std::vector<const NodeType*> take_launches();

 private:
  static constexpr std::size_t kNoOffer = ~std::size_t{0};
  struct Node {
    NodeSlots free;
    Time time_left = kUnlimited;
    NodeId id;
    bool is_late = false;
    std::size_t offer = kNoOffer;  // It is kNoOffer for a node from add().
    std::uint32_t uses = 0;
    std::uint64_t last = 0;  // The last turn that used it.
  };
  struct Offer {
    const NodeType* type;
    Node empty;
    std::uint32_t launches_left;
  };
  struct Taken {
    std::size_t node;
    const Resources* bundle;
    GpuSlots gpus;
  };

  bool place_in_one_domain(const Wish& wish);
  bool place_anywhere(const Wish& wish, std::uint64_t alike, std::size_t& from);
  bool may_use(const Node& node, const Wish& wish) const;
  bool place(const Wish& wish, std::uint64_t alike, std::size_t& from);
  bool place_together(const Wish& wish, std::size_t& from);
  bool place_like_scheduler(const Wish& wish, bool may_launch);
  bool launch_cheapest(const Wish& wish, const std::vector<Resources>& bundles, std::uint64_t alike);
  std::size_t launch(std::size_t offer);  // Returns the new node.
  void take(std::size_t node, const Resources& bundle, std::vector<Taken>& taken);
  void undo(const std::vector<Taken>& taken, std::size_t nodes);

  std::vector<Offer> offers_;
  std::vector<Node> nodes_;
  std::uint64_t turn_ = 0;
  bool uses_late_ = false;
  std::string domain_;              // Unless it is empty, only the nodes in it are used.
  std::size_t taken_launches_ = 0;  // The nodes that take_launches() has already covered.
};

// Returns a bundle of the request that no empty node of these types could hold, or null.
const Resources* find_impossible(const std::vector<NodeType>& types, const Wish& wish);

}  // namespace troupe::gcs
