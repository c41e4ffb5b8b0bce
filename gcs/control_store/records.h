// The tables of the control store. Plain data; ControlStore keeps the links between them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"
#include "gcs/control_store/node_health.h"
#include "gcs/control_store/restart_history.h"
#include "gcs/control_store/types.h"
#include "gcs/jobs/job_table.h"
#include "gcs/jobs/usage_ledger.h"

namespace troupe::gcs {

struct ActorRecord;

// Intrusive list, newest first: an actor is in up to three of them and may leave each in constant time.
struct Hook {
  ActorRecord* prev = nullptr;
  ActorRecord* next = nullptr;
  bool linked = false;
};

template <Hook ActorRecord::* H>
class Chain {
 public:
  ActorRecord* first() const { return first_; }
  bool empty() const { return first_ == nullptr; }
  void add(ActorRecord& record) {
    Hook& hook = record.*H;
    if (hook.linked) return;
    hook = {nullptr, first_, true};
    if (first_ != nullptr) (first_->*H).prev = &record;
    first_ = &record;
  }
  void remove(ActorRecord& record) {
    Hook& hook = record.*H;
    if (!hook.linked) return;
    (hook.prev != nullptr ? (hook.prev->*H).next : first_) = hook.next;
    if (hook.next != nullptr) (hook.next->*H).prev = hook.prev;
    hook = {};
  }
  template <class F>
  void each(F&& f) const {  // `f` may remove the record it is given
    for (ActorRecord* at = first_; at != nullptr;) {
      ActorRecord* next = (at->*H).next;
      f(*at);
      at = next;
    }
  }

  template <class F>
  bool any(F&& f) const {
    for (const ActorRecord* at = first_; at != nullptr; at = (at->*H).next)
      if (f(*at)) return true;
    return false;
  }

 private:
  ActorRecord* first_ = nullptr;
};

// The move of an actor to another build, or to an exported state (upgrades.cpp).
struct Upgrade {
  static constexpr Time kDefaultTimeout = 300'000;

  JobId from, to;
  Consent consent;
  bool is_trial = false;  // The new incarnation is being started. Until then, the old one saves its state.
  SpecPtr from_spec = {}, to_spec = {};  // They are null unless the options or the arguments change.
  std::string from_home = {};            // The node that had the journal when the trial began.
  // The following are not stored.
  bool restores = false;
  std::uint8_t failed_trials = 0;
  Time timeout = kDefaultTimeout;
  Time deadline = 0;
  std::vector<RequestId> requests = {};
};

// Decides what becomes of a durable actor's state when the actor dies (stopped.cpp).
enum class Departure : std::uint8_t { failure, orderly, deletion };

struct ActorRecord {
  // The process that owns it, unless an actor does, and that is notified of its changes.
  ProcessId spawner() const { return spawner_of(resumed_as ? resumed_as : spec->actor); }
  JobId next_job() const { return heir ? heir : job; }
  // The one that belongs to its state, which a trial does not have yet.
  const SpecPtr& settled_spec() const {
    return upgrade && upgrade->from_spec ? upgrade->from_spec : next_spec ? next_spec : spec;
  }
  // What its lease takes from its node or its gang.
  const Resources& own_resources() const {
    static const Resources kNone;
    return lender ? kNone : spec->resources;
  }
  bool is_deleted() const { return phase == ActorPhase::dead && !is_stopped; }

  SpecPtr spec;
  JobId job;
  // The lease: what the current incarnation holds. It outlives the incarnation until the node says that it is
  // gone.
  NodeId node;  // none: no lease
  ProcessId process;
  std::vector<std::uint16_t> gpus;
  std::shared_ptr<const Endpoint> endpoint;
  Cause failure;
  Turn written = 0;  // turn of the last write
  Time alive_since = 0;
  Time wake_at = 0;      // end of the back-off, 0: none
  Time enqueued_at = 0;  // When it last asked for its resources. It is not stored.
  std::uint32_t incarnation = 0;
  std::uint32_t restarts = 0;
  RestartHistory history;
  // These are not stored: the next head begins with what `history` says.
  std::vector<NodeId> avoided;  // where it has failed in short succession, the latest last
  NodeId last_node;             // of the lease before, whose output is still there
  ProcessId last_process;
  ActorPhase phase = ActorPhase::pending;
  bool infeasible = false;
  bool ending = false;                       // Destroy or EndJob is under way
  bool served = false;                       // durable: some incarnation was alive
  bool lends = false;                        // its CPUs, to others
  bool queued = false;                       // known to the scheduler, as a gang of its own
  std::unique_ptr<Eviction> eviction;        // It is set once the actor was warned on its own.
  std::string home;                          // durable in files of a node: its name
  JobId heir;                                // whose the next incarnation is, if not `job`'s
  SpecPtr next_spec;                         // That of the next incarnation, or null if it is the same.
  std::uint32_t bundle = kAnyBundle;         // of its gang, which the lease is of; kAnyBundle: of the node
  ActorId lender;                            // Its lease is a part of this actor's (nested_reservations.h).
  std::unique_ptr<Upgrade> upgrade;          // It is null unless one is in progress.
  ActorId resumed_as;                        // The ID that the spawn had chosen which resumed it last.
  bool is_stopped = false;                   // It is dead, and its durable state is kept.
  Departure departure = Departure::failure;  // It is not stored.
  std::uint8_t failed_starts = 0;            // In a row, and through its own fault. It is not stored.

  Hook in_job;      // until buried and without lease
  Hook in_process;  // while it has a lease
  Hook in_owner;    // while it lives and is not detached
  Hook in_gang;     // until buried; one that may be elsewhere: while its lease is of the gang
  Chain<&ActorRecord::in_owner> children;
};

struct GangRecord {
  struct Waiter {
    RequestId request;
    ProcessId session;
    std::uint32_t after;
  };
  GangPtr spec;
  JobId job;
  JobId unit;  // Of a batch job; see Lineage. It is not stored.
  GangPhase phase = GangPhase::waiting;
  std::uint32_t epoch = 0;
  Time submitted = 0;
  Time leave_by = 0;         // leaving: then its actors are ended
  Eviction eviction;         // Why it leaves.
  bool was_evicted = false;  // It leaves because of a preemption or a drain.
  bool infeasible = false;   // unknown to the scheduler, then
  bool may_be = false;       // infeasible, but nodes may come that hold it
  bool removed = false;      // and goes when its last actor has gone
  Chain<&ActorRecord::in_gang> actors;
  std::vector<Waiter> waiters;
  // Its members start when all of its nodes have checked the program (refusals.cpp). This is not stored.
  std::uint32_t checked_epoch = 0;
  std::set<NodeId> unchecked_nodes;
};

// The stored part of an allocation.
struct AllocationTerms {
  std::string user;
  Time since = 0;
  double price = 0;         // For one hour.
  bool is_renewed = false;  // Its holder is a worker, whose time limit applies to each piece of work.
};

// Within a program, a worker and its successors are of one kind.
struct HolderKind {
  bool is_gang = false;
  std::string class_name;  // For a gang, it is the class of the actor in the first bundle.
  std::vector<std::pair<std::string, std::int64_t>> amounts;
  auto operator<=>(const HolderKind&) const = default;
};

// A reservation that is held now: that of a placed gang, or of an actor that has resources outside of any
// bundle. In a queue with a time limit, an actor without resources has one too.
struct Allocation {
  JobId job;
  std::string queue;
  Resources total;
  AllocationTerms terms;
  Time limit_from = 0;
  Time deadline = 0;  // With 0, it has no time limit.
  HolderKind kind = {};
  std::optional<Time> idle_since = {};  // Its worker has lent its CPUs since then.
  bool is_waiting = false;              // That loan has lasted for a while. The next head learns this again.
};

// A program that reserves resources, in the form of a batch job.
struct ProgramView {
  BatchJob job;
  JobSpec spec;
  JobReason reason;
};

// An operator's order that a node take no work.
struct Drain {
  std::string reason;
  Time empty_by = 0;  // With 0, its work stays.
};

struct ProcessRecord {
  JobId job;
  NodeId node;  // none: a driver
  bool light = false;
  std::uint64_t ending = 0;   // EndJob with this order is under way: takes no new actors
  bool over = false;          // being taken out of the tables
  std::uint64_t spawned = 0;  // the highest number among its actors: they come in order
  Time spawned_at = 0;        // when it last asked for some
  std::vector<std::shared_ptr<const Endpoint>> endpoints;  // one for each lane that was reported
  Chain<&ActorRecord::in_process> hosted;
  Chain<&ActorRecord::in_owner> owned;  // spawned by it without an owning actor
};

enum class NodePhase : std::uint8_t {
  alive,
  awaited,
  dead
};  // awaited: known from before the head's restart

struct NodeRecord {
  bool awaits_repair() const { return is_down || drain || health.has_faults(); }

  NodeInfo info;
  NodePhase phase = NodePhase::alive;
  bool draining = false;
  bool is_closed = false;  // It is shutting down or was removed, so its agent will not come back.
  Time joined = 0;
  Time lost_at = 0;   // It is not stored.
  Time deadline = 0;  // awaited: lost then
  Time leave_by = 0;  // draining: its actors are ended then; 0: they stay
  std::string reason;
  EndCause end_cause = EndCause::lost;  // It is not stored.
  std::set<ProcessId> processes;
  std::set<JobId> jobs;             // with an entry in JobRecord::nodes
  NodeHealth health;                // A node that joins under the same name inherits its faults.
  std::optional<Drain> drain;       // It is inherited like the faults, and implies `draining`.
  bool is_down = false;             // It was lost without notice.
  bool was_autoscaled = false;      // It is dead, and no node will have its name again.
  std::set<TaskKey> unknown_tasks;  // See unknown_tasks.cpp. The node lists them again at each join.
};

struct JobRecord {
  struct OnNode {
    bool started = false;
    ProcessId light;  // the worker of its light actors
    std::uint32_t leases = 0;
  };
  JobInfo info;
  ProcessId driver;
  // The worker that has started this program, if any, and its unit (see Lineage). They are not stored.
  ProcessId parent;
  JobId unit;
  bool ended = false;
  bool awaited = false;
  Time started_at = 0;
  Time ended_at = 0;
  Time deadline = 0;
  std::string reason;
  EndCause end_cause = EndCause::lost;  // It is not stored.
  std::map<NodeId, OnNode> nodes;
  std::set<NodeId> refusing_nodes;  // They cannot run its program. The next head learns this again.
  std::set<NodeId> capable_nodes;   // They have confirmed that they can run it.
  Chain<&ActorRecord::in_job> actors;
  std::uint32_t live = 0;     // actors that are not dead
  Time last_held = 0;         // When one of its actors last returned resources. It is not stored.
  std::uint32_t holders = 0;  // The actors that hold resources.
  std::string
      queue;  // That of its latest request for resources, if any. It is stored once the job has ended.
  std::uint32_t heirs = 0;  // Claims of actors that may need its program: heirs, upgrades and stopped ones.
  std::set<HolderKind> worker_kinds;  // Those that have reported a boundary. The next head learns this again.

  // Detached actors can request resources after the job has ended, when its stored record is final.
  void note_request(std::string in_queue) {
    if (!ended) queue = std::move(in_queue);
  }
};

// What the store gives back at the start.
struct StoredNode {
  NodeId id;
  NodeInfo info;
  bool alive = false;
  Time joined = 0;
  std::string reason;
  std::vector<NodeFault> faults = {};
  std::optional<Drain> drain = {};
  bool is_down = false;
  bool was_autoscaled = false;
};
struct StoredJob {
  JobInfo info;
  ProcessId driver;
  bool ended = false;
  Time started_at = 0;
  Time ended_at = 0;
  std::string reason;
  std::string queue = {};
};
struct StoredActor {
  SpecPtr spec;
  JobId job;
  std::uint32_t incarnation = 0;
  ActorPhase phase = ActorPhase::pending;
  NodeId node;
  ProcessId process;
  std::vector<std::uint16_t> gpus;
  std::uint32_t restarts = 0;
  Cause failure;
  bool served = false;
  std::string home;
  RestartHistory history;
  JobId heir;
  std::uint32_t bundle = kAnyBundle;
  bool is_stopped = false;
  ActorId resumed_as = {};
  std::optional<Upgrade> upgrade = {};
  std::optional<AllocationTerms> terms = {};
  ActorId lender = {};
  SpecPtr next_spec = {};
};
struct StoredGang {
  GangPtr spec;
  JobId job;
  std::uint32_t epoch = 0;
  Time submitted = 0;
  std::vector<Part> parts;  // that it holds
  bool removed = false;
  std::optional<QueueTree> queues;  // it is none, and stands for these
  std::optional<AllocationTerms> terms = {};
};
struct Snapshot {
  std::vector<StoredNode> nodes;
  std::vector<StoredJob> jobs;
  std::vector<StoredActor> actors;
  std::vector<StoredGang> gangs;
  std::optional<QueueTree> queues;  // none were ever given
  std::vector<Instance> instances;
  StoredJobs batch;
  UsageLedger ledger;
  std::uint64_t counters[kCounters] = {};  // first number that was never given out
  std::uint64_t margin = 0;                // numbers to skip, when a counter was unreadable
};

}  // namespace troupe::gcs
