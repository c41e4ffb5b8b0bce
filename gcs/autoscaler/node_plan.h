// Which nodes would serve what waits: those that are there or on their way first, then the cheapest that may
// be added. Pure; the same calls give the same plan.
//
// First fit, with the rarest resource first if the caller orders the wishes so. Owner and thread: the
// caller's. Errors: none.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"
#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

// Somebody waits for places that are had together; or many wait for a place each, and ask for the same.
struct Wish {
  std::vector<Resources> bundles;
  Strategy strategy = Strategy::pack;
  std::uint64_t count = 1;
  std::string who;             // for people
  Time duration = 0;           // Its nodes must last this long.
  std::string level = {};      // Unless it is empty, all its nodes are in one domain of this level.
  TopologyLevels levels = {};  // They are set together with `level`.
};

class NodePlan {
 public:
  static constexpr Time kUnlimited = INT64_MAX;

  // `room`: how many more of the type may be launched now. Types outlive the plan.
  void offer(const NodeType& type, std::uint32_t room);
  // One that is there or will be, with what is free on it. Those that are added first are used first.
  // `time_left` is the time until it expires.
  std::size_t add(const NodeSlots& free, Time time_left = kUnlimited);

  // How many of its `count` have places now. Those who have none have taken nothing.
  std::uint64_t serve(const Wish& wish);

  bool is_used(std::size_t node) const { return nodes_[node].uses != 0; }
  // Nodes to be launched that were found to be needed since the last call.
  std::vector<const NodeType*> take_launches();

 private:
  struct Offer {
    const NodeType* type;
    NodeSlots empty;
    std::uint32_t room;
  };
  struct Node {
    NodeSlots free;
    std::size_t offer;  // kNoOffer: it was added
    std::uint32_t uses = 0;
    std::uint64_t last = 0;  // the turn that used it
    Time time_left = kUnlimited;
  };
  struct Taken {
    std::size_t node;
    const Resources* bundle;
    GpuSlots gpus;
  };
  static constexpr std::size_t kNoOffer = ~std::size_t{0};

  bool place_in_one_domain(const Wish& wish);
  bool place_anywhere(const Wish& wish, std::uint64_t alike, std::size_t& from);
  bool is_in_domain(const NodeSlots& node) const;
  bool place(const Wish& wish, std::uint64_t alike, std::size_t& from);
  bool place_together(const Wish& wish, std::size_t& from);
  bool launch(const std::vector<Resources>& bundles, std::uint64_t alike, Time duration = 0);
  bool lasts(const Node& node, Time duration) const;
  void take(std::size_t node, const Resources& bundle, std::vector<Taken>& taken);
  void undo(const std::vector<Taken>& taken, std::size_t nodes);

  std::vector<Offer> offers_;
  std::vector<Node> nodes_;
  std::uint64_t turn_ = 0;
  const Wish* confined_ = nullptr;  // While it is set, only nodes in `domain_` are used.
  std::string domain_;
  std::size_t told_ = 0;  // of nodes_, by take_launches()
};

// What of the wish no node of these types could ever hold, even if it were empty; none: they could.
const Resources* find_impossible(const std::vector<NodeType>& types, const Wish& wish);

}  // namespace troupe::gcs
