// Which node gets which waiting actor. Pure: no clock, no randomness; the same calls give the same grants.
//
// Actors wait in queues by shape (resources, node affinity, avoided nodes). Within a shape the order is first
// come, first served. Across shapes the oldest goes first; one that does not fit yet may be passed by others,
// at most kMostPasses times: then one node is reserved for it, and requests that want what it wants keep off
// that node. A shape that no node could ever hold is infeasible: it waits and reserves nothing.
//
// A gang holds its places on nodes as one actor holds its own; actors with a seat in it take from those.
//
// Thread: that of the owner (the control store). Errors: none; preconditions are noted.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/base/ids.h"
#include "gcs/placement/bundles.h"
#include "gcs/placement/gang_plan.h"
#include "gcs/placement/gpu_links.h"
#include "gcs/placement/node_filter.h"
#include "gcs/placement/node_slots.h"
#include "gcs/placement/topology.h"

namespace troupe::gcs {

struct Grant {
  ActorId actor;
  NodeId node;
  GpuSlots gpus;
  std::uint32_t bundle = kAnyBundle;  // of its gang, which it takes from; kAnyBundle: from the node
};

struct Settled {
  std::vector<Grant> granted;
  std::vector<ActorId> judged;  // waiting actors whose feasibility changed
};

class Placement {
 public:
  static constexpr std::uint32_t kMostPasses = 100;

  void set_levels(TopologyLevels levels) { levels_ = std::move(levels); }  // Precedes add_node().
  void add_node(NodeId id, const std::string& name, Resources total, bool open, GpuLinks links = {});
  void set_gpu_in_service(NodeId id, std::uint16_t gpu, bool is_in_service);
  void remove_node(NodeId id);          // what it had given is gone with it
  void set_open(NodeId id, bool open);  // closed: takes nothing new
  // Empty nodes like these may come: who fits on one is not infeasible. Once, before all else.
  void expect(const std::vector<Resources>& nodes);
  bool is_open(NodeId id) const;

  // `avoid` is a wish: another node is taken when one fits now, else the first of these that does. A node
  // that `filter` does not admit is never taken.
  void wait(ActorId actor, const Resources& wanted, const std::string& affinity,
            const std::vector<NodeId>& avoid, const Seat& seat = {}, const NodeFilter& filter = {});
  void cancel(ActorId actor);  // no effect if it does not wait
  void give_back(NodeId node, const Resources& wanted, const GpuSlots& gpus);
  bool claim(NodeId node, const Resources& wanted, const GpuSlots& gpus);
  void lend_cpu(NodeId node, std::int64_t units);  // until it is taken back: node_slots.h
  void take_cpu_back(NodeId node, std::int64_t units);

  // Gangs.
  void add_gang(GangId id, std::vector<Resources> bundles);                          // holds nothing yet
  const std::vector<Part>& place_gang(GangId id, const std::vector<NodeId>& nodes);  // as plan_gang() says
  // Exactly these, but for those on nodes that are gone; false: none of them.
  bool claim_gang(GangId id, const std::vector<Part>& parts);
  // Claims a part whose node is gone on another node, with the same GPU slots. Returns false if it does not
  // fit. With `reopens`, the gang takes actors again once it has all its nodes.
  bool move_part(GangId id, std::uint32_t bundle, NodeId node, bool reopens);
  void close_gang(GangId id);   // takes nobody new
  void leave_gang(GangId id);   // gives back all it holds. Precondition: nobody is in it
  void remove_gang(GangId id);  // the same, and for ever
  const Bundles& bundles() const { return bundles_; }
  // What their actors hold: as above, of a bundle.
  void give_back(GangId gang, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus);
  bool claim(GangId gang, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus);
  void lend_cpu(GangId gang, std::uint32_t bundle, std::int64_t units);
  void take_cpu_back(GangId gang, std::uint32_t bundle, std::int64_t units);
  std::vector<Host> hosts() const;                                // open nodes
  std::vector<std::pair<NodeId, NodeSlots>> empty_hosts() const;  // all nodes, as if nothing ran on them
  std::uint64_t changes() const { return changes_; }  // moves when something has become free, or a node came
  // Kept on these nodes for the gang that comes next: actors may have what is free there beyond it.
  void hold(std::map<NodeId, Resources> held);

  // Grants whatever can be granted now. Call it after every group of changes.
  void settle(Settled& out);

  // One that waits gets what it wants there, whoever comes before. Precondition: it fits.
  Grant grant(ActorId actor, NodeId node);

  bool waits(ActorId actor) const { return waiting_.count(actor) != 0; }
  bool infeasible(ActorId actor) const;          // and no node may come that holds it
  bool needs_another_node(ActorId actor) const;  // none that is there could ever hold it
  struct Line {                                  // of actors that wait for the same
    const Resources& wanted;
    const std::string& affinity;
    const Seat& seat;
    const NodeFilter& filter;
    const std::map<std::uint64_t, ActorId>& actors;  // in order
  };
  std::vector<Line> lines() const;          // until the next change
  std::string reason(ActorId actor) const;  // why it waits, in words
  // The waiting actor for which a node is reserved, if any.
  ActorId reserving() const { return reserving_ != nullptr ? reserving_->queue.begin()->second : ActorId{}; }
  std::size_t waiting() const { return waiting_.size(); }
  const NodeSlots* node(NodeId id) const;
  std::uint32_t live(NodeId id) const;
  std::string check() const;  // empty, or which invariant is broken

 private:
  struct Key {
    std::vector<std::pair<std::string, std::int64_t>> amounts;
    std::string affinity;
    std::vector<NodeId> avoid;
    Seat seat;
    NodeFilter filter;
    auto operator<=>(const Key&) const = default;
  };
  struct Shape {
    Resources wanted;
    std::string affinity;
    std::vector<NodeId> avoid;
    Seat seat;
    NodeFilter filter;
    std::map<std::uint64_t, ActorId> queue;  // by order of arrival
    bool blocked = false;                    // did not fit when it was last tried
    bool infeasible = false;
    bool may_be = false;       // infeasible, but nodes may come that hold it
    std::uint32_t passes = 0;  // grants to younger ones while its head was blocked
    bool excludes(NodeId node) const { return std::ranges::count(filter.excluded_ids, node) > 0; }
  };
  using Shapes = std::map<Key, Shape>;
  struct Node {
    std::string name;
    NodeSlots slots;
    bool open = true;
    std::uint32_t live = 0;
    GpuLinks links = {};
    std::string rack = {};  // Its domain of the narrowest level, if it has one.

    GpuSlots take(const Resources& wanted);  // It must fit.
  };
  struct Order {  // spread: fewest live actors first, then most free CPUs
    std::uint32_t live;
    std::int64_t taken_cpu;
    NodeId id;
    auto operator<=>(const Order&) const = default;
  };
  struct Ticket {
    Shape* shape;
    std::uint64_t order;
  };

  Order order_of(NodeId id, const Node& node) const;
  bool could_hold(const Node& node, const Shape& shape) const;
  bool may_come_for(const Shape& shape) const;
  NodeId choose(const Shape& shape) const;
  bool is_usable(NodeId id, const Shape& shape) const;
  NodeId choose_in_fullest_rack(const Shape& shape) const;
  bool reserved_against(NodeId node, const Shape& shape) const;
  void judge(Shape& shape);
  void update_reservation();
  void count_pass(const Shape& granted, std::uint64_t order);
  void drop_shape_if_empty(Shape& shape);
  void unblock_all();
  void set_blocked(Shape& shape, bool blocked);

  std::map<NodeId, Node> nodes_;
  TopologyLevels levels_;
  std::size_t nodes_in_racks_ = 0;
  std::unordered_map<std::string, NodeId> by_name_;
  std::vector<NodeSlots> expected_;
  std::set<Order> spread_;  // open nodes
  Shapes shapes_;
  std::set<std::pair<std::uint64_t, Shape*>> ready_;    // by the order of their heads
  std::set<std::pair<std::uint64_t, Shape*>> blocked_;  // feasible, and did not fit
  std::unordered_map<ActorId, Ticket> waiting_;
  std::uint64_t next_order_ = 1;
  Bundles bundles_;
  std::map<NodeId, Resources> held_;
  std::uint64_t changes_ = 0;
  std::vector<ActorId> judged_;  // to be told by the next settle()
  bool rejudge_ = false;
  Shape* reserving_ = nullptr;
  NodeId reserved_;
};

}  // namespace troupe::gcs
