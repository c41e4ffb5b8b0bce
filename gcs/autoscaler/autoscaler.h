// Decides how many nodes the fleet needs, and tracks the life cycle of each. It is pure and deterministic: it
// uses no I/O, clock or randomness.
//
// Pending work is assigned to existing nodes, then to starting nodes, then to new nodes of the cheapest
// types. If a launch stays pending beyond its type's timeout, other types are preferred for a while.
// A node is removed if it was idle, or fewer nodes would have sufficed, for the whole idle timeout. It
// is first closed to new work, and the provider terminates it once it has no actors and no referenced
// objects. Failures are retried with exponential backoff.
//
// Owner: Fleet (gcs/head), or a simulation. Thread: the owner's. No method fails: a provider's refusal is an
// input, and appears in notes().
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gcs/autoscaler/instance.h"
#include "gcs/autoscaler/node_plan.h"

namespace troupe::gcs {

// A node of the cluster, which the autoscaler may or may not have launched.
struct SeenNode {
  std::string name;
  const NodeSlots* slots = nullptr;
  bool is_open = true;  // It accepts new work.
  bool works = false;   // It has work other than sleeping actors.
  bool is_empty = true;
  std::optional<std::uint64_t> held;  // Its referenced objects, if counted since it was closed.
  Time time_left = NodePlan::kUnlimited;
  std::string fault = {};  // The reason why it is out of service, if it is.
  NodeId id = {};
};

struct FleetSnapshot {
  std::vector<SeenNode> nodes;
  std::vector<Wish> wishes;            // The rarest resources are first.
  std::set<std::string> missing = {};  // Lost nodes whose jobs may still be running.
  LimitBudget limits = {};             // Work beyond them needs no node.
  std::set<std::string> names = {};    // Of all nodes that the cluster remembers, including dead ones.
};

struct FleetRules {
  Time idle = 300'000;                            // An unneeded node is removed after this time.
  std::uint32_t batch = 100;                      // The maximum number of launches at once.
  Time first_pause = 2'000, max_pause = 300'000;  // The backoff of a type whose launches fail.
  Time young = 60'000;                            // A node that is lost sooner is a failed launch.
  std::size_t gone = 20;                          // The number of finished records to retain.
};

// The owner executes these in field order, so records are stored before the provider receives a launch.
struct Orders {
  struct Close {
    std::string node;
    bool moves = false;  // Its sleeping actors are restarted on other nodes.
  };
  struct End {
    std::string engine, name;
  };
  std::set<std::uint64_t> write;  // Changed instances. The record of an unknown instance is erased.
  std::vector<std::uint64_t> launch;
  std::vector<Close> close;
  std::vector<std::string> reopen, remove;  // Node names.
  std::vector<End> end;
};

class Autoscaler {
 public:
  Autoscaler(std::vector<NodeType> types, FleetRules rules);

  void restore(std::vector<Instance> known);  // Call it once, first.

  // These pass on the providers' responses. A launch with an unknown outcome is neither accepted nor refused.
  void launched(std::uint64_t number, Time now, Orders& out);
  void refused(std::uint64_t number, const std::string& why, Time now, Orders& out);
  void unsure(std::uint64_t number);
  // Passes all machines of a provider, as listed by a request that was sent at the time `asked`.
  void listed(const std::string& engine, const std::vector<Machine>& machines, Time asked, Orders& out);

  void decide(const FleetSnapshot& snapshot, Time now, Orders& out);
  void end() { ends_ = true; }  // Stops launching, and terminates all instances.
  bool has_ended() const;

  const Instance* instance(std::uint64_t number) const;
  const NodeType* type(const std::string& name) const;
  const std::vector<NodeType>& types() const { return types_; }
  std::vector<const Instance*> instances() const;      // Sorted by number.
  std::string describe(const Instance& record) const;  // Returns its pending state or its purpose.
  // Explains why pending work gets no node, and which node types fail to launch.
  std::vector<std::string> notes(Time now) const;

 private:
  struct Known {
    Instance record;
    bool is_launching = false;       // A launch request is in flight.
    bool is_listed = false;          // The provider has listed its machines since the last step.
    bool is_drained = false;         // It was drained externally, so it is not reopened.
    std::optional<Machine> machine;  // The provider's latest view.
    Time started = 0;                // When the provider first showed it as running.
    Time idle_since = 0;             // It is 0 while the node is needed.
    Time ordered_at = 0;             // When the last order for it was issued.
  };
  struct Pause {
    std::uint32_t failures = 0;
    Time until = 0;
    std::string why;
  };
  using Peaks = std::deque<std::pair<Time, std::uint32_t>>;  // Descending. The first is the recent maximum.
  using Nodes = std::map<std::string, const SeenNode*>;

  bool advance(Known& one, InstanceTrigger trigger, Time now, Orders& out, std::string why = {});
  void launch(const FleetSnapshot& snapshot, const NodeType& type, const NodeFilter& filter, std::string why,
              Time now, Orders& out);

  // instance_lifecycle.cpp
  void back_off(const Known& one, const std::string& why, Time now);
  bool is_overdue(const Known& one, Time now) const;
  bool is_late(const std::string& type, Time now) const;
  void follow(Known& one, const SeenNode* node, Time now, Orders& out);
  void follow_starting(Known& one, Time now, Orders& out);
  void follow_leaving(Known& one, const SeenNode& node, Time now, Orders& out);

  // growth.cpp
  void grow(const FleetSnapshot& snapshot, const Nodes& nodes, Time now, Orders& out);
  void serve(const FleetSnapshot& snapshot, NodePlan& plan, std::uint32_t max_launches, Time now,
             Orders& out);
  std::set<std::string> wanted_overdue(const FleetSnapshot& snapshot, Time now) const;
  void shrink(const Nodes& nodes, Time now, Orders& out);
  void close_surplus(const NodeType& type, const Nodes& nodes, Time now, Orders& out);
  void explain(const Wish& wish, std::uint64_t left);
  std::uint32_t count(const NodeType& type, bool only_staying) const;

  std::vector<NodeType> types_;
  FleetRules rules_;
  std::map<std::uint64_t, Known> known_;
  std::map<std::string, Pause> pauses_;     // by type
  std::map<std::string, Time> late_until_;  // By type. Until then, other types are preferred.
  std::map<std::string, Peaks> peaks_;      // The number of nodes that each type's load required.
  std::vector<std::string> unserved_;
  Time began_ = 0;
  bool ends_ = false;
};

}  // namespace troupe::gcs
