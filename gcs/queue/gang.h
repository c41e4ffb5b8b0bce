// What the scheduler keeps of a gang. Internal to gcs/queue.
#pragma once

#include <algorithm>
#include <iterator>
#include <limits>
#include <memory>
#include <tuple>
#include <vector>

#include "gcs/placement/topology_plan.h"
#include "gcs/queue/scheduler.h"

namespace troupe::gcs::queue {

inline constexpr Time kNever = std::numeric_limits<Time>::max();

// What gangs that ask for the same have in common. A round is one decide(): free places only become fewer in
// it.
struct Shape {
  std::vector<Resources> bundles;
  Strategy strategy = Strategy::pack;
  std::vector<NodeId> excluded;   // No bundle is placed on these nodes.
  std::vector<double> need;       // in all; see Shares::amounts()
  double width = 0;               // GPUs; of those without any, CPUs
  std::uint64_t full = 0;         // the round in which it did not fit
  std::uint64_t too_long = 0;     // the round in which it fitted only for a while
  std::uint64_t impossible = 0;   // the cluster that could not hold it if it were empty; see State::cluster
  std::uint64_t possible = 0;     // the last one that could, as far as it was asked
  TopologyRequest topology = {};  // Its wait is 0 once the gang has waited long enough.
  const TopologyLevels* levels = nullptr;  // It is null or empty if all nodes are alike.
  std::size_t max_domains = 0;             // Of the preferred level while the gang waits for it, or 0.
  std::uint64_t measured = 0;              // The cluster for which `max_domains` was computed.

  bool excludes(NodeId node) const { return std::count(excluded.begin(), excluded.end(), node) > 0; }
  bool has_levels() const { return levels != nullptr && !levels->empty(); }
  // Returns whether the nodes on which it fits depend on each other.
  bool is_confined() const { return !topology.required.empty() || max_domains > 0; }
  // The hosts must be sorted by ID.
  std::optional<std::vector<NodeId>> plan_on(const std::vector<Host>& hosts) const {
    std::vector<Host> allowed;
    if (!excluded.empty())
      std::copy_if(hosts.begin(), hosts.end(), std::back_inserter(allowed),
                   [this](const Host& host) { return !excludes(host.id); });
    static const TopologyLevels kNoLevels;
    const TopologyLevels& known = levels != nullptr ? *levels : kNoLevels;
    auto nodes = plan_in_topology(excluded.empty() ? hosts : allowed, bundles, strategy, known, topology);
    if (nodes && max_domains > 0 && count_domains(hosts, *nodes, known, topology.preferred) > max_domains)
      return std::nullopt;
    return nodes;
  }
};

struct Rank {  // the smallest is first
  std::int64_t turn = 0;
  Time submitted = 0;
  GangId id;
  bool operator<(const Rank& other) const {
    return std::tie(turn, submitted, id) < std::tie(other.turn, other.submitted, other.id);
  }
};

// Why it waits, as far as the last round looked.
enum class Why : std::uint8_t {
  turn,     // others come first
  limit,    // its queue has all that it may have
  places,   // they are not free, and it comes next
  behind,   // it would delay `other`
  leaving,  // others save their work and make room for it
};

struct Gang {
  enum class State : std::uint8_t { waiting, running, leaving };

  Demand demand;  // its bundles are those of the shape
  std::shared_ptr<Shape> shape;
  std::size_t queue = 0;
  std::size_t user = 0;  // Shares::number_of()
  Rank rank;
  int length = 0;  // what it has left takes from 2^(length - 1) to 2^length ms; 0: not known
  State state = State::waiting;
  std::vector<BundlePlace> places;
  Time since = 0;     // it runs
  Time ran = 0;       // before that
  Time leave_by = 0;  // of one that leaves
  bool backfilled = false;
  std::vector<NodeId> promised;  // others leave these for it
  Why why = Why::turn;
  std::uint64_t looked_at = 0;  // the round that said so
  GangId other;
  Time expected = 0;           // its start; 0 or kNever: not known
  Time topology_deadline = 0;  // It accepts any domains from then on. It is 0 until the gang is next in line.

  Time ran_by(Time now) const { return ran + (state == State::waiting ? 0 : std::max<Time>(0, now - since)); }
  bool may_be_overdue() const { return backfilled && demand.gives_way && state == State::running; }
  // When it is expected to give back its places. One that is past its estimate may end at any moment.
  Time ends(Time start) const {
    if (state == State::leaving) return leave_by;
    return demand.estimate > 0 ? start + std::max<Time>(0, demand.estimate - ran) : kNever;
  }
};

struct Victim {  // the first is the cheapest: lowest priority, then shortest at work
  std::int32_t priority = 0;
  Time since = 0;
  Gang* gang = nullptr;
  bool operator<(const Victim& other) const {
    return std::tuple(priority, other.since, gang->demand.id) <
           std::tuple(other.priority, since, other.gang->demand.id);
  }
};

}  // namespace troupe::gcs::queue
