// The scheduler's state, on which the policies in in_order.cpp and by_work.cpp operate. Internal to
// gcs/queue.
#pragma once

#include <set>
#include <unordered_map>

#include "gcs/queue/lines.h"
#include "gcs/queue/reservation.h"
#include "gcs/queue/shares.h"

namespace troupe::gcs {

namespace queue {

// The gangs of a program or a batch job, and of everything that it has started.
struct Unit {
  std::map<Rank, Gang*> waiting, running;
};

}  // namespace queue

struct Scheduler::State {
  using Gang = queue::Gang;

  explicit State(Policy chosen) : policy(chosen) {}

  bool by_work() const { return policy == Policy::shortest || policy == Policy::attained; }
  Gang* find(GangId id);
  std::shared_ptr<queue::Shape> share_shape(const Demand& demand, std::vector<Resources> bundles,
                                            const TopologyRequest& topology, NodeFilter filter = {});
  void assign(Gang& gang);  // Finds the numbers of its queue and its user.
  // topology_waits.cpp
  void prepare_topology(const std::vector<Host>& hosts);  // At the start of a round.
  void begin_topology_wait(Gang& gang);                   // The gang is next in line and does not fit.
  void enter(Gang& gang);                                 // Adds the gang to its queue in its current state.
  void leave(Gang& gang);
  void update_unit(Gang& gang, bool enters);

  bool impossible(queue::Shape& shape,
                  const std::vector<Host>& hosts) const;  // Assumes that the nodes have no load.

  void decide_in_order(const std::vector<Host>& hosts, Time now, Decisions& out);
  void decide_by_work(const std::vector<Host>& hosts, Time now, Decisions& out);
  void preempt(Gang& victim, GangId in_favor_of, Time now, Decisions& out);

  Policy policy;
  bool may_preempt = true;
  TopologyLevels levels;
  TopologyLevels levels_in_use;   // It is empty if no open node has a label of any level.
  std::uint64_t levels_seen = 0;  // The cluster that `levels_in_use` describes.
  std::set<std::pair<Time, GangId>> topology_deadlines;
  queue::Shares shares;
  queue::Lines lines;
  std::unordered_map<GangId, Gang> gangs;
  std::unordered_multimap<std::size_t, std::shared_ptr<queue::Shape>> shapes;  // by a hash
  std::size_t max_shapes = 64;                  // Beyond this, unused shapes are dropped.
  queue::Endings::Running running;              // Sorted by expected end.
  std::set<queue::Victim> victims;              // The running preemptible gangs, the cheapest first.
  std::set<std::pair<Time, GangId>> estimates;  // When the backfilled gangs that give way become overdue.
  std::vector<GangId> promised;                 // The gangs that wait for their victims, in order.
  std::set<GangId> leaving;
  std::unordered_map<JobId, queue::Unit> units;
  std::set<JobId> started_units;                     // They have both running and waiting gangs.
  std::set<std::pair<GangId, JobId>> awaited_units;  // See Scheduler::is_overtaken_by().
  std::vector<Held> held;
  std::optional<Expected> next_start;
  GangId first;  // The gang that has the first reservation.
  std::optional<Time> wake_at;
  std::uint64_t round = 0;
  Time now = 0;               // The time of the last round.
  std::uint64_t cluster = 1;  // It changes when the set of nodes does.
  std::size_t hosts = 0;      // A hash of the node IDs.
};

}  // namespace troupe::gcs
