// Which waiting gang starts next and where, and who makes room for it. Pure: no clock, no randomness; the
// same calls give the same decisions.
//
// A gang starts with all its bundles or not at all. The first that does not fit holds a reservation; later
// ones run only where they do not delay it. The life of a gang:
//
//   submit ─ decide says start ─ started ─ ended
//                                   └─ decide says preempt ─ ended, or yielded: it waits again
//
// Owner: the control store, or a simulation. Thread: the owner's. Errors: none; preconditions are noted.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/cluster/job_states.h"
#include "gcs/placement/bundles.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

enum class Policy : std::uint8_t {
  fifo,      // first come, first served: whoever does not fit holds up all behind it
  backfill,  // the same order, with one reservation
  fair,      // queues by weighted dominant share, one reservation, preemption by priority and quota
  shortest,  // least remaining work first; the rest makes room
  attained   // least work received first, in levels; the rest makes room
};

using BundlePlace = Part;

struct Start {
  GangId gang;
  std::vector<NodeId> nodes;  // for each bundle
  bool backfilled = false;    // It starts ahead of a waiting gang because of its estimate.
};

struct Preempt {  // said once for each victim
  GangId victim;
  GangId in_favor_of;
  Time leave_by = 0;
  bool is_overdue = false;  // It was backfilled and has exceeded its estimate.
};

struct Decisions {
  std::vector<Start> start;  // in this order they fit
  std::vector<Preempt> preempt;
};

// What must stay free on a node for a gang that comes next: others may have what is free there beyond it.
struct Held {
  NodeId node;
  Resources wanted;
};

struct Expected {
  GangId gang;
  Time at = 0;
};

struct QueueView {
  std::string name;
  std::string parent;
  double weight = 1;
  std::size_t waiting = 0, running = 0;  // in it and below it
  Resources used;
  double share = 0;  // of the cluster, by the resource of which it has most: 0 to 1
};

class Scheduler {
 public:
  explicit Scheduler(Policy policy = Policy::fair);
  ~Scheduler();
  Scheduler(Scheduler&&) noexcept;
  Scheduler& operator=(Scheduler&&) noexcept;

  // At any time; who waits or runs stays. Queues are of `fair` only: to the other policies all are one.
  // Precondition: check_queues(tree) finds nothing.
  void configure(QueueTree tree, Time now);
  void set_levels(TopologyLevels levels);  // Without levels, which is the default, all nodes are alike.
  // What is wrong with a demand, in words for whoever made it: an unknown queue, more than its limit.
  Result<void> check_demand(const Demand& demand) const;

  // Waits from now on. After a restart of the head: for each gang, then started() for those that ran.
  void submit(Demand demand, Time now);
  // Keeps the gang's next placements off these nodes. It has no effect on an unknown gang.
  void exclude(GangId gang, std::vector<NodeId> nodes);
  // It has taken these places, one for each bundle. At a restart `now` may lie in the past.
  void started(GangId gang, std::vector<BundlePlace> places, Time now, bool backfilled = false);
  // It keeps running, and its places are now these.
  void moved(GangId gang, std::vector<BundlePlace> places);
  // It has given back its places for good, or was withdrawn while it waited. No effect on unknown ones.
  void ended(GangId gang, Time now);
  // It has given back its places with its work saved, and waits where it stood before.
  void yielded(GangId gang, Time now);

  // Call it after every group of changes, and before others' actors are placed. `hosts` are the open ones as
  // they are now, in the order of their ids. Whoever is told to start and is not reported as started waits
  // on.
  void decide(const std::vector<Host>& hosts, Time now, Decisions& out);
  // Something may change then without another event.
  std::optional<Time> wake_at() const;

  const std::vector<Held>& held() const;  // since the last decide()
  // When the gang with the reservation starts at the latest, if all estimates hold. None: nobody can tell.
  std::optional<Expected> next_start() const;
  GangId first() const;  // for whom places are kept; none: nobody
  // Returns why the gang waits, or an empty string. `first_name` is the name of first(), if it has one.
  std::string reason(GangId gang, const std::string& first_name = {}) const;
  WaitReason wait_reason(GangId gang) const;
  std::vector<QueueView> queues() const;  // parents before their children
  std::string check() const;              // empty, or which invariant is broken

  struct State;  // of gcs/queue itself

 private:
  std::unique_ptr<State> state_;
};

}  // namespace troupe::gcs
