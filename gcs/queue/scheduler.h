// Decides which waiting gang starts next, on which nodes, and which gangs are preempted for it. It is pure
// and deterministic: it uses no clock or randomness.
//
// A gang starts with all its bundles or not at all. The first gang that does not fit its nodes holds a
// reservation, and later gangs run only if they do not delay it, or if the work that it waits for needs them.
// The life cycle of a gang is:
//
//   submit ─ decide says start ─ started ─ ended
//                                   └─ decide says preempt ─ ended, or yielded: it waits again
//
// Owner: the control store, or a simulation. Thread: the owner's. Errors: none; preconditions are noted.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/cluster/job_states.h"
#include "gcs/placement/bundles.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

enum class Policy : std::uint8_t {
  fifo,      // First come, first served. A gang that does not fit blocks all later ones.
  backfill,  // The same order, with one reservation.
  fair,      // Weighted dominant shares of queues, one reservation, and preemption by priority and quota.
  shortest,  // The least remaining work runs first, and preempts other gangs.
  attained   // The least received work, in levels, runs first, and preempts other gangs.
};

// When a running gang is expected to return its resources. A reservation prefers the nodes that are free
// first.
struct ExpectedEnd {
  bool is_soon = false;     // It works in short pieces, and leaves when its resources are wanted.
  bool lends = false;       // It waits for other work, and has lent its CPUs.
  bool is_waiting = false;  // It has done so for a while.
  bool operator==(const ExpectedEnd&) const = default;
};

// The work within which a gang was requested.
struct Lineage {
  JobId unit;  // The outermost program or batch job. Without it, the gang is related to no other.
  std::vector<GangId> parents = {};  // It ends when any of these does.
};

using BundlePlace = Part;

struct Start {
  GangId gang;
  std::vector<NodeId> nodes;  // for each bundle
  bool backfilled = false;    // It starts ahead of a waiting gang because of its estimate.
};

struct Preempt {  // It is issued once for each victim.
  GangId victim;
  GangId in_favor_of;
  Time leave_by = 0;
  bool is_overdue = false;  // It was backfilled and has exceeded its estimate.
};

struct Decisions {
  std::vector<Start> start;  // The gangs fit if they are started in this order.
  std::vector<Preempt> preempt;
};

// The resources that must stay free on a node for the next gang. Other work may use the rest.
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
  std::size_t waiting = 0, running = 0;  // Including its descendants.
  Resources used;
  double share = 0;  // Its dominant share of the cluster, from 0 to 1.
};

// Resources that work in a queue holds or waits for.
struct QueueShare {
  const std::string& queue;
  const Resources& amount;
};

// Says which of two queues is entitled to resources that one holds and the other waits for.
enum class Precedence : std::uint8_t {
  waiting,
  running,
  balanced,  // Neither a quota nor the weights call for a change.
  same_queue
};

class LimitBudget;

class Scheduler {
 public:
  explicit Scheduler(Policy policy = Policy::fair);
  ~Scheduler();
  Scheduler(Scheduler&&) noexcept;
  Scheduler& operator=(Scheduler&&) noexcept;

  // It may be called at any time, and keeps all gangs. Only `fair` distinguishes queues. Precondition:
  // check_queues(tree) succeeds.
  void configure(QueueTree tree, Time now);
  void set_levels(TopologyLevels levels);  // Without levels, which is the default, all nodes are alike.
  // Fails with a message for the user if the queue is unknown or the demand exceeds its limit.
  Result<void> check_demand(const Demand& demand) const;

  // Queues the gang. A restarted head submits every gang, and then calls started() for the running ones.
  void submit(Demand demand, Time now);
  // Restricts the gang's next placements. It has no effect on an unknown gang.
  void set_filter(GangId gang, NodeFilter filter);
  // Reports the allocation of each bundle. After a restart of the head, `now` may be in the past.
  void started(GangId gang, std::vector<BundlePlace> places, Time now, bool backfilled = false);
  // Reports work that was placed without the scheduler, so that reservations can wait for it. It counts in no
  // queue, and is known until ended() or submit(). This has no effect on a known gang.
  void add_unqueued(GangId gang, const Resources& held, BundlePlace place, Time now);
  // Returns whether the value has changed. It has no effect unless the gang is running.
  bool set_expected_end(GangId gang, ExpectedEnd end);
  void set_lineage(GangId gang, Lineage lineage);  // It has no effect on an unknown gang.
  // Reports that a running gang has a new allocation.
  void moved(GangId gang, std::vector<BundlePlace> places);
  // Reports that the gang has finished or was withdrawn. It has no effect on an unknown gang.
  void ended(GangId gang, Time now);
  // Reports that the gang has saved its work and released its resources. It regains its queue position.
  void yielded(GangId gang, Time now);

  // Call it after every batch of changes, and before placing actors outside of gangs. `hosts` are the open
  // nodes in their current state, sorted by ID. A gang in `out.start` keeps waiting until started().
  void decide(const std::vector<Host>& hosts, Time now, Decisions& out);
  void allow_preemption(bool is_allowed);  // For the policy `fair`. It is allowed by default.
  // Returns when to call decide() again if no event occurs.
  std::optional<Time> wake_at() const;

  const std::vector<Held>& held() const;  // As of the last decide().
  // Returns the latest start of the gang with the reservation if all estimates hold, or nothing if unknown.
  std::optional<Expected> next_start() const;
  GangId first() const;  // Returns the gang that has the first reservation, if any.
  bool has_reservation(GangId gang) const;
  GangId ahead_of(GangId gang) const;  // Returns the gang whose reservation it would delay, if any.
  // Returns why the gang waits, or an empty string. `name_ahead` is the name of ahead_of(), if it has one.
  std::string reason(GangId gang, const std::string& name_ahead = {}) const;
  WaitReason wait_reason(GangId gang) const;
  bool has_work(JobId unit) const;
  bool has_running_work(JobId unit) const;
  // Returns whether the gang waits for work of that unit, whose requests therefore overtake it.
  bool is_overtaken_by(GangId gang, JobId unit) const;
  bool has_own_reason(GangId gang) const;  // Otherwise, it waits for the same reason as all gangs like it.
  std::vector<QueueView> queues() const;   // Parents precede their children.
  std::string check() const;               // Returns the broken invariant, or an empty string.

  // claims.cpp
  struct LineHead {
    GangId gang;
    const NodeFilter* filter;  // It is valid until the next change.
  };
  // Returns, of each set of waiting gangs that are alike, the first that `counts` accepts. It omits those
  // that the open nodes could never hold.
  std::vector<LineHead> line_heads(const std::function<bool(GangId)>& counts) const;
  Precedence precedence(const QueueShare& waiting, const QueueShare& running) const;
  bool is_at_limit(const QueueShare& waiting) const;
  // Returns whether `running` holds something for which `waiting` waits at its user's limit, or nothing if
  // it is not at that limit.
  std::optional<bool> holds_user_limit(GangId running, GangId waiting) const;
  LimitBudget limit_budget() const;

  struct State;  // Internal to gcs/queue.

 private:
  std::unique_ptr<State> state_;
};

}  // namespace troupe::gcs
