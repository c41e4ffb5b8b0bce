// How many nodes there should be, and the life of each that comes and goes by itself. Pure: no I/O, no clock,
// no randomness; the same calls give the same orders.
//
// What waits is served by nodes that are there, then by those on their way, then by new ones of the cheapest
// types. A node goes when it was not needed for a while: since nobody worked there, or since fewer nodes
// would have done at every moment of that time. First it takes nothing new; when nobody and no object that
// somebody holds is left there, the engine ends it. What fails is tried again after pauses that grow.
//
// Owner: Fleet (gcs/head), or a simulation. Thread: the owner's. Errors: none; what engines refuse comes as
// an event, and shows in notes().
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

// A node of the cluster, whoever started it.
struct SeenNode {
  std::string name;
  const NodeSlots* slots = nullptr;
  bool is_open = true;  // takes what is new
  bool works = false;   // somebody is there, and not just asleep
  bool is_empty = true;
  std::optional<std::uint64_t>
      held;  // objects there that somebody holds; none: not known since it was closed
  Time time_left = NodePlan::kUnlimited;
  std::string fault = {};  // The reason why it is out of service, if it is.
};

struct FleetSnapshot {
  std::vector<SeenNode> nodes;
  std::vector<Wish> wishes;            // the rarest resources first
  std::set<std::string> missing = {};  // Lost nodes whose jobs may still be running.
};

struct FleetRules {
  Time idle = 300'000;                            // after which a node that nobody needs goes
  std::uint32_t batch = 100;                      // launches at once
  Time first_pause = 2'000, max_pause = 300'000;  // of a type whose nodes do not come
  Time young = 60'000;                            // a node that is lost before has failed to come
  std::size_t gone = 20;                          // records kept of what has ended
};

// To be carried out in this order. Records are written before the engine hears of a launch.
struct Orders {
  struct Close {
    std::string node;
    bool moves = false;  // who sleeps there is woken elsewhere
  };
  struct End {
    std::string engine, name;
  };
  std::set<std::uint64_t> write;  // changed instances; one that is not known any more is forgotten
  std::vector<std::uint64_t> launch;
  std::vector<Close> close;
  std::vector<std::string> reopen, remove;  // nodes
  std::vector<End> end;
};

class Autoscaler {
 public:
  Autoscaler(std::vector<NodeType> types, FleetRules rules);

  void restore(std::vector<Instance> known);  // once, before all else

  // What the engines say. A launch whose outcome nobody knows has neither been taken nor refused.
  void launched(std::uint64_t number, Time now, Orders& out);
  void refused(std::uint64_t number, const std::string& why, Time now, Orders& out);
  void unsure(std::uint64_t number);
  // All machines of an engine, as it answered a question of that time.
  void listed(const std::string& engine, const std::vector<Machine>& machines, Time asked, Orders& out);

  void decide(const FleetSnapshot& sight, Time now, Orders& out);
  void end() { ends_ = true; }  // nothing comes any more, and all of them go
  bool has_ended() const;

  const Instance* instance(std::uint64_t number) const;
  const NodeType* type(const std::string& name) const;
  const std::vector<NodeType>& types() const { return types_; }
  std::vector<const Instance*> instances() const;      // by number
  std::string describe(const Instance& record) const;  // what it waits for, or why it is there
  // What waits and why no node comes for it; types whose nodes do not come.
  std::vector<std::string> notes(Time now) const;

 private:
  struct Known {
    Instance record;
    bool is_asked_for = false;       // a launch is under way
    bool is_listed = false;          // the engine has spoken since the last step
    bool is_drained = false;         // by somebody else: it is not opened again
    std::optional<Machine> machine;  // what it said
    Time started = 0;                // it runs there
    Time rests = 0;                  // since then nobody needs it; 0: somebody does
    Time told = 0;                   // when the last order about it was given
  };
  struct Pause {
    std::uint32_t failures = 0;
    Time until = 0;
    std::string why;
  };
  using Peaks = std::deque<std::pair<Time, std::uint32_t>>;  // falling; the first is that of the last while
  using Nodes = std::map<std::string, const SeenNode*>;

  bool advance(Known& one, InstanceTrigger trigger, Time now, Orders& out, std::string why = {});
  void launch(const NodeType& type, std::string why, Time now, Orders& out);

  // instance_lifecycle.cpp
  void blame(const Known& one, const std::string& why, Time now);
  void follow(Known& one, const SeenNode* node, Time now, Orders& out);
  void follow_one_that_comes(Known& one, Time now, Orders& out);
  void follow_one_that_leaves(Known& one, const SeenNode& node, Time now, Orders& out);

  // growth.cpp
  void grow(const FleetSnapshot& sight, const Nodes& nodes, Time now, Orders& out);
  void shrink(const Nodes& nodes, Time now, Orders& out);
  void close_surplus(const NodeType& type, const Nodes& nodes, Time now, Orders& out);
  void explain(const Wish& wish, std::uint64_t left);
  std::uint32_t count(const NodeType& type, bool only_staying) const;

  std::vector<NodeType> types_;
  FleetRules rules_;
  std::map<std::uint64_t, Known> known_;
  std::map<std::string, Pause> pauses_;  // by type
  std::map<std::string, Peaks> peaks_;   // of nodes that the load of a type would have needed
  std::vector<std::string> unserved_;
  Time began_ = 0;
  bool ends_ = false;
};

}  // namespace troupe::gcs
