// The control store's core: (state, event, now) → (state', actions). No I/O, no clock, no randomness; the
// same events give the same actions.
//
// Owner: the head server. Thread: the control thread. Everything in memory; the owner writes what Persist
// names and releases each action when the batch it depends on (Action::after) is durable. Errors go to the
// requester as answers; an event never fails.
#pragma once

#include <deque>
#include <iosfwd>
#include <optional>
#include <set>
#include <tuple>
#include <unordered_map>

#include "gcs/control_store/actions.h"
#include "gcs/control_store/actor_machine.h"
#include "gcs/control_store/allocation_table.h"
#include "gcs/control_store/dangling.h"
#include "gcs/control_store/empty_cluster.h"
#include "gcs/control_store/events.h"
#include "gcs/control_store/nested_reservations.h"
#include "gcs/control_store/records.h"
#include "gcs/jobs/failure_ledger.h"
#include "gcs/placement/placement.h"
#include "gcs/queue/bounds.h"
#include "gcs/queue/scheduler.h"

namespace troupe::gcs {

class ControlStore {
 public:
  struct Options {
    std::size_t dead_actors = 1000;  // records kept of what has ended
    std::size_t dead_jobs = 100;
    std::size_t dead_nodes = 100;
    Time back_off = 100;  // before the second restart in a row; doubles
    Time most_back_off = 30'000;
    Time steady = 30'000;  // alive that long: the next failure counts as the first
    Time grace = 30'000;   // after a restart of the head: until nodes and drivers must be back
    // Resolve waits that long for an actor whose spawn has not arrived, counted from its spawner's last one.
    Time unknown_actor = 5'000;
    std::uint64_t id_block = 1000;
    std::vector<NodeType> types = {};  // of nodes that may come by themselves
    JobTable::Options jobs = {};
    TopologyLevels topology_levels = default_topology_levels();
    std::uint32_t max_job_failures = 3;                    // See FailureLedger.
    std::size_t usage_pages = UsageLedger::kDefaultPages;  // restore() applies it.
  };

  explicit ControlStore(Options options);
  ControlStore() : ControlStore(Options{}) {}
  ControlStore(const ControlStore&) = delete;

  // Once, before any event. Gives back what it found wrong.
  std::vector<Dangling> restore(Snapshot snapshot, Time now, Actions& out);
  void apply(Event event, Time now, Actions& out);
  std::optional<Time> wake_at() const;  // a Tick is due then

  // Turns: all changes between two calls form one batch. After a batch that could not be written, its keys
  // are given back and belong to the current turn.
  void begin_turn(Turn turn) { turn_ = turn; }
  void rewrite(Table table, std::uint64_t id, Actions& out) { persist(table, id, out); }

  // Read access; pointers hold until the next event.
  const ActorRecord* actor(ActorId id) const;
  const NodeRecord* node(NodeId id) const;
  const JobRecord* job(JobId id) const;
  const ProcessRecord* process(ProcessId id) const;
  bool outlives_job(const ActorRecord& record, std::set<ProcessId> seen = {}) const;
  std::uint64_t counter(Counter counter) const { return limits_[static_cast<int>(counter)]; }
  bool is_future(ProcessId id) const { return id.value >= next_[static_cast<int>(Counter::process)]; }
  const std::map<NodeId, NodeRecord>& nodes() const { return nodes_; }
  const std::map<JobId, JobRecord>& jobs() const { return jobs_; }
  const std::unordered_map<ActorId, ActorRecord>& actors() const { return actors_; }
  const GangRecord* gang(GangId id) const;
  const std::map<GangId, GangRecord>& gangs() const { return gangs_; }
  GangState state_of(const GangRecord& record) const;
  const Scheduler& scheduler() const { return scheduler_; }
  const std::optional<QueueTree>& queues() const { return queues_; }  // as they were given
  const std::map<std::uint64_t, Instance>& instances() const { return instances_; }
  const JobTable& batch() const { return batch_; }
  // Returns the owner of a driver's job, a batch job or an array, or null if the ID is unknown.
  const std::string* owner_of(JobId id) const;
  JobReason reason_of(const BatchJob& job, Time now) const;
  Time required_lifetime(GangId gang) const;    // Returns how long its nodes must last, or 0.
  std::set<std::string> missing_nodes() const;  // Returns the lost nodes that jobs wait for.
  const Placement& placement() const { return placement_; }
  const TopologyLevels& topology_levels() const { return options_.topology_levels; }
  bool accepts_work(const NodeRecord& node) const;  // It is neither draining nor out of service.
  bool is_autoscaled(const NodeRecord& node) const;
  ActorId named(const std::string& name) const;
  NodeId node_named(const std::string& name) const;   // of a node that is not dead
  NodeId latest_node(const std::string& name) const;  // It may be dead.
  ActorState state_of(const ActorRecord& record) const;
  std::string waiting_reason(const ActorRecord& record) const;
  // It needs no node as long as nobody calls it: what it knows lies in the store.
  bool can_sleep(const ActorRecord& record) const;
  // Returns whether a worker should return its reservation, or `with_gang` that of its gang, before more
  // work.
  bool should_give_way(ActorId id, bool with_gang) const;
  std::vector<ActorId> wanted_workers(ProcessId spawner) const;  // Its actors that other work waits for.
  std::string user_of(JobId id) const;  // Returns a name such as "ada@login1", or "" for an unknown job.
  QueueBounds bounds_of(const std::string& queue) const;
  std::string queue_of(const ActorSpec& spec) const;
  // What the scheduler is asked for. An actor is a gang of one bundle.
  Demand demand_of(const GangRecord& record) const;
  Demand demand_of(const ActorRecord& record) const;
  // usable_nodes.cpp. The filters of records also exclude the nodes that cannot run the work for now.
  NodeFilter filter_of_queue(const std::string& queue) const;
  NodeFilter filter_of(const GangSpec& spec) const;
  NodeFilter filter_of(const GangRecord& record) const;
  NodeFilter filter_of(const ActorRecord& record) const;
  // These two count only nodes that last for the duration. The first includes those that are down, and the
  // second returns how many more of each type may join.
  std::vector<NodeId> nodes_of_queue(const std::string& queue, Time duration = 0) const;
  std::vector<std::pair<const NodeType*, std::uint32_t>> launchable(const NodeFilter& filter = {},
                                                                    Time duration = 0) const;
  const ActorRecord* lender_for(
      const ActorRecord& record) const;                    // See nested_reservations.h. It may be null.
  std::string inherited_queue(const JobSpec& spec) const;  // That of its submitter, or an empty string.
  std::string inherited_queue(const JobInfo& info) const;  // The same for the requests of a program.
  const std::vector<NodeType>& node_types() const { return options_.types; }
  // By the ID of an actor or a gang.
  const Allocation* allocation(std::uint64_t holder) const { return allocations_.find(holder); }
  const std::map<std::uint64_t, Allocation>& allocations() const { return allocations_.all(); }
  const UsageLedger& ledger() const { return allocations_.ledger(); }
  UsageReport usage(UsagePeriod period, Time now) const;
  std::map<JobId, ProgramView> listed_programs(Time now) const;
  // Both fail with not_found for an unknown ID. The first removes the IDs of programs from the filter.
  Result<std::vector<ProgramView>> select_programs(JobFilter& filter, Time now) const;
  Result<std::vector<const BatchJob*>> select_batch_jobs(const JobFilter& filter) const;
  Error unknown_batch_job(JobId id) const;
  bool has_lost_home(const ActorRecord& record) const;  // No node has the name of the one with its journal.
  bool is_older_than_nodes() const { return is_older_than_nodes_; }
  bool ending() const { return ending_; }     // the cluster was shut down
  bool wants(const PlaceActor& place) const;  // whether the command is still to be given
  bool wants(const HandOver& hand_over) const;
  bool wants(const MoveJournal& move) const;
  bool wants(const JournalMoved& move) const;
  static Cause check_spec(const ActorSpec& spec);
  // Returns the nodes that may get the actor's journal, the best first.
  std::vector<NodeId> journal_destinations(const ActorRecord& record) const;
  std::vector<const ActorRecord*> journals_on(const std::string& node) const;
  const ActorRecord& leader_of(const ActorRecord& record) const;
  std::vector<ActorId> followers_of(ActorId owner) const;           // It includes the stopped ones.
  const ActorRecord* stopped_named(const std::string& name) const;  // Returns the newest, or null.
  // Incarnations that have ended since the last call, for those who follow them (groups).
  std::vector<IncarnationOver> take_over() { return std::exchange(over_, {}); }
  std::uint64_t count(ActorPhase phase) const { return counts_[static_cast<int>(phase)]; }
  std::uint64_t events() const { return events_; }  // applied so far: the tables change with them only
  std::string check() const;                        // empty, or which invariant is broken

 private:
  struct Waiter {
    RequestId request;
    ProcessId session;
    std::uint32_t after;
    bool over;
    bool now;
    Time deadline;  // 0: none
  };
  struct Doomed {
    ActorId actor;
    Cause why;
  };
  enum class Lease : std::uint8_t { gone, held };

  // One per event.
  void on(NodeJoin&, Actions&);
  void on(NodeLost&, Actions&);
  void on(NodeRemove&, Actions&);
  void on(NodeDrain&, Actions&);
  void on(JobOpen&, Actions&);
  void on(NodeReturnFailed&, Actions&);
  void on(JobReturnFailed&, Actions&);
  void on(JobEnd&, Actions&);
  void on(SessionOpen&, Actions&);
  void on(SessionClosed&, Actions&);
  void on(Spawn&, Actions&);
  void on(Resolve&, Actions&);
  void on(Find&, Actions&);
  void on(Kill&, Actions&);
  void on(TakeOver&, Actions&);
  void on(RestoreState&, Actions&);
  void on(HandedOver&, Actions&);
  void on(JournalMoved&, Actions&);
  void on(ResumeActor&, Actions&);
  void on(Lend&, Actions&);
  void on(Renew&, Actions&);
  void on(GangCreate&, Actions&);
  void on(GangAwait&, Actions&);
  void on(GangRemove&, Actions&);
  void on(SetQueues&, Actions&);
  void on(SetInstance&, Actions&);
  void on(Ready&, Actions&);
  void on(ActorAlive&, Actions&);
  void on(ActorFailed&, Actions&);
  void on(ProcessEnded&, Actions&);
  void on(ActorDestroyed&, Actions&);
  void on(JobEndedOn&, Actions&);
  void on(ProgramChecked&, Actions&);
  void on(Acknowledge&, Actions&);
  void on(Tick&, Actions&);
  void on(Shutdown&, Actions&);
  void on(SubmitJob&, Actions&);
  void on(ChangeJobs&, Actions&);
  void on(TasksReported&, Actions&);
  void on(ImportJobs&, Actions&);
  void on(FaultsReported&, Actions&);

  // Nodes and GPUs that are out of service (health.cpp).
  void add_fault(NodeId id, NodeFault fault, Actions& out);
  void apply_faults(NodeId id);
  void evict_for_faults(NodeId id, Actions& out);
  void evict_gangs(const std::vector<GangId>& gangs, const std::string& why, Time grace, Actions& out);
  void evict_from_node(NodeId id, const NodeFault& fault, Actions& out);
  void report_task(const TaskStatus& status, Actions& out);
  std::vector<NodeId> suspects_to_avoid(const BatchJob& job) const;

  // The records of nodes (node_records.cpp).
  void add_node_record(NodeId id, NodeRecord node);
  void update_openness(NodeId id);
  void erase_dead_node(NodeId id, Actions& out);
  void forget_node(const std::string& name, Actions& out);
  void trim_nodes(Actions& out);

  // Accounting and time limits (allocations.cpp). Without `stored` terms, an allocation begins now.
  double price_of(const Resources& bundle, NodeId id) const;
  void open_allocation(const ActorRecord& record, std::optional<AllocationTerms> stored = {});
  void open_allocation(const GangRecord& record, std::optional<AllocationTerms> stored = {});
  void open_allocation(std::uint64_t holder, Allocation allocation);
  void close_allocation(const ActorRecord& record, Actions& out);
  void close_allocation(std::uint64_t holder, Time ended, Actions& out);  // It may be closed already.
  void set_deadline(std::uint64_t holder);
  void apply_new_time_limits();
  Time last_limited_work(JobId program) const;
  void enforce_time_limits(Actions& out);

  // lineage.cpp
  const ProcessRecord* enclosing_worker(const JobInfo& info, ProcessId& id) const;
  const GangRecord* gang_of_running_job(JobId id, const std::string& owner) const;
  std::string queue_within(JobId host, const std::string& owner,
                           const std::vector<std::string>& environment) const;
  const JobRecord* driver_among(std::istream& pids, const std::string& host_id, JobId younger) const;
  void link_to_parent(JobRecord& program);
  JobId unit_of(const BatchJob& submitted) const;
  Lineage lineage_of(JobId program_id, ProcessId spawner, bool is_detached) const;
  void update_lineage(const ActorRecord& record);  // Call it after the scheduler has learned of the record.
  void update_lineage(const GangRecord& record);
  void restore_lineage();
  void offer_parent_reservation(const ActorRecord& record);
  void place_borrowers(Actions& out);
  void evict_borrowers(ActorId lender, Actions& out);
  void plan_escalation();
  void escalate_blocked_actors();

  // expected_ends.cpp
  void update_expected_end(std::uint64_t holder);
  void record_boundary(std::uint64_t holder, const Allocation& allocation);
  void record_loan(ActorId worker, bool lends);

  // giving_way.cpp
  struct Contender;
  std::vector<Contender> contenders_of(JobId holder) const;
  bool has_better_claim(const Contender& contender, const ActorRecord& holder, const Resources& held) const;
  bool is_wanted(const std::vector<Contender>& contenders, const ActorRecord& holder, bool with_gang) const;
  bool is_wanted(const std::vector<Contender>& contenders, const ActorRecord& holder, const Resources& held,
                 NodeId id) const;

  // Tasks that the head does not expect (unknown_tasks.cpp).
  bool is_newer_than_records(const TaskKey& task) const;
  void reconcile_unexpected_task(NodeId id, const TaskKey& task, Actions& out);
  void report_unknown_task(NodeId id, const TaskStatus& status, Actions& out);
  bool stop_unknown_tasks(JobId job, Actions& out);  // Returns whether there were any.

  // Batch jobs (batch_jobs.cpp, job_changes.cpp, job_nodes.cpp, legacy_jobs.cpp).
  Result<void> admit_job(JobSpec& spec, const std::vector<std::uint32_t>& array_indexes) const;
  Result<JobSpec> updated_spec(const std::vector<const BatchJob*>& jobs, const SpecUpdate& update) const;
  Result<void> update_jobs(const std::vector<JobId>& ids, const SpecUpdate& update, Actions& out);
  void bound_waiting_jobs(Actions& out);
  void refresh_job_gang(const BatchJob& job, Actions& out);
  void settle_all(Actions& out);
  void carry_out(SaveJobRecord& effect, Actions& out);
  void carry_out(ReserveGang& effect, Actions& out);
  void carry_out(ReleaseGang& effect, Actions& out);
  void carry_out(RunTask& effect, Actions& out);
  void carry_out(StopTask& effect, Actions& out);
  void carry_out(LimitTask& effect, Actions& out);
  void carry_out(DropUpload& effect, Actions& out);
  void carry_out(JobUpdate& effect, Actions& out);
  const BatchJob* batch_job_of(GangId gang) const;
  void kill_batch_job(const JobEnd& e, Actions& out);
  void start_batch_job(const Start& start);
  void evict_batch_job(GangId gang, AttemptCause cause, const std::string& why, Time notice);
  bool prepare_job_gang(StoredGang& stored, Actions& out);
  void end_jobs_without_gangs();
  void note_lost_nodes(GangId id);
  std::vector<TaskKey> tasks_on(const std::string& node) const;
  bool give_up_on_node(const std::string& name,
                       const std::string& reason);  // Returns whether a job waited for it.
  bool adopt(const TaskKey& task, NodeId id, Actions& out);
  void reconcile_tasks(NodeId id, const std::vector<TaskKey>& tasks, Actions& out);
  void list_limited_nodes();
  std::vector<NodeId> excluded_for_job(GangId gang) const;
  std::string explain_exclusions(const BatchJob& job) const;
  JobReason explain_wait(const BatchJob& job, const GangRecord& gang) const;

  // Actors.
  SpawnResult spawn_one(ProcessId session, const ProcessRecord& from, SpecPtr spec, Turn& after,
                        Actions& out);
  ActorRecord& add_actor(SpecPtr spec, JobId job, Actions& out);
  bool advance(ActorRecord& record, Trigger trigger, Actions& out);
  // `counts`: as a failure, among those that max_restarts allows, and with a back-off.
  void incarnation_over(ActorRecord& record, Cause why, Lease lease, bool may_restart, Actions& out,
                        bool counts = true);
  void lend(ActorRecord& record, bool on);
  bool restart_left(ActorRecord& record) const;
  void doom(ActorRecord& record, Cause why, Actions& out);
  void doom_children(const ActorRecord& owner,
                     bool followers);  // Either its followers or its other children.
  void doom_the_doomed(Actions& out);
  void order_destroy(ActorRecord& record, Actions& out);
  void release_lease(ActorRecord& record, Actions& out);
  void requeue(ActorRecord& record, Time failed_at);
  Time back_off(const RestartHistory& history) const;
  void enqueue(ActorRecord& record);
  void enqueue_anew(
      ActorRecord& record);  // If it waits for a node, it does so with its current options and home.
  void begin_incarnation(ActorRecord& record, Grant grant, Actions& out);
  void send_place(const ActorRecord& record, Actions& out);
  void start_job(NodeId node, JobId job, Actions& out);
  void announce(ActorRecord& record, Actions& out);
  void answer_waiters(const ActorRecord& record, Actions& out);
  void link_to_owner(ActorRecord& record);
  void bury_if_gone(ActorRecord& record, Actions& out);
  void settle(Actions& out);
  static bool answers(const ActorRecord& record, const Waiter& waiter);
  bool may_be_spawned(ActorId id, Time& until) const;
  Cause failure(ErrorKind kind, std::string message, const ActorRecord& record) const;

  // Upgrades (upgrades.cpp).
  bool is_same_build(JobId one, JobId other) const;
  void request_upgrade(ActorRecord& record, Upgrade upgrade, Actions& out);
  void begin_upgrade(ActorRecord& record, Upgrade upgrade);
  void continue_upgrade(ActorRecord& record, Actions& out);
  void begin_trial(ActorRecord& record, Actions& out);
  void restart_for_upgrade(ActorRecord& record, JobId job, SpecPtr spec, const char* why, Actions& out);
  void upgrade_timed_out(ActorRecord& record, Actions& out);
  void fail_upgrade(ActorRecord& record, const std::string& problem, const Cause& cause, Actions& out);
  void complete_upgrade(ActorRecord& record, Actions& out);
  void end_upgrade(ActorRecord& record, const Answer& answer, Actions& out);
  void start_failed(ActorRecord& record, Actions& out);
  static bool is_own_fault(const Error& failure);
  static bool cannot_start(const ActorRecord& record);
  void name_heir(ActorRecord& record, JobId heir);
  void inherit(ActorRecord& record, Actions& out);
  void release_claim(JobId job);

  // upgraded_options.cpp; the explanations are empty if there is no problem.
  static std::string why_keys_differ(const ActorSpec& kept, const ActorSpec& asked);
  Result<SpecPtr> upgraded_spec(const ActorRecord& record, const ActorSpec& asked,
                                bool replaces_arguments) const;
  std::string why_options_cannot_apply(const ActorRecord& record, const ActorSpec& from,
                                       const ActorSpec& to) const;

  // followers.cpp
  static SpecPtr partition_spec(const ActorSpec& first, std::uint16_t index);
  const ActorRecord* spawned_before(const ActorSpec& spec) const;
  ActorRecord& recreate_follower(const SpecPtr& spec, Actions& out);  // restore_plan.cpp
  void erase_dead_actor(ActorId id, Actions& out);
  void replace_spec(ActorRecord& record, SpecPtr spec);
  void index_follower(const ActorSpec& spec);
  void unindex_follower(const ActorSpec& spec);
  bool has_exiting_process(const ActorRecord& record) const;  // It covers the followers too.
  SpecPtr spec_to_follow(const ActorRecord& follower) const;
  void upgrade_followers(const ActorRecord& owner, Consent consent, Time timeout, Actions& out);
  void resume_followers(const ActorRecord& owner, Actions& out);

  // journal_moves.cpp
  bool must_leave_home(const ActorRecord& record) const;
  void request_journal_move(ActorRecord& record, Actions& out);

  // Durable actors that are dead, but whose state is kept (stopped.cpp).
  void stop_if_durable(ActorRecord& record);
  void delete_stopped(ActorRecord& record, Actions& out);
  void delete_stopped_followers(const ActorRecord& owner, Actions& out);
  const ActorRecord* resumed_by(const ActorSpec& spec) const;
  bool must_defer(const Spawn& spawn) const;
  void retry_deferred_spawns(Actions& out);
  SpawnResult resume_for(ActorRecord& record, const ActorSpec& asked, JobId job, Actions& out);
  std::optional<Error> resume_in_place(ActorRecord& record, Actions& out);  // Returns why it cannot.
  void resume(ActorRecord& record, ActorSpec spec, JobId job, Actions& out);

  // Gangs.
  GangId named_gang(const std::string& name) const;
  void settle_gangs(Actions& out);
  std::string queue_reason(GangId id) const;  // Returns why the scheduler keeps this gang or actor waiting.
  bool knows_nodes() const { return !nodes_.empty() || !options_.types.empty(); }
  void judge_gangs(Actions& out);
  void judge_new(GangRecord& record, Actions& out);
  void apply_judgement(GangRecord& record, Actions& out);
  void place_gang(const Start& start, Actions& out);
  void warn_gang(GangRecord& record, Time notice, Eviction eviction, Actions& out);
  void drain(NodeId id, Time notice, Actions& out);
  void empty_node(NodeId id, Actions& out);
  static bool serves_others(const ActorRecord& record);
  void end_drain_if_alone(NodeId id, Actions& out);
  void leave_if_broken(GangId id, Actions& out);  // for a node that was lost
  void empty_gang(GangRecord& record, Actions& out);
  void move_out(ActorRecord& record, const Eviction& eviction, Actions& out);
  void gang_left(GangId id, Actions& out);  // if nobody is in it any more
  // Actors of a submitted job that its gang has no room for: each is a gang of its own to the scheduler.
  bool waits_in_queue(const ActorSpec& spec) const;  // It does so even without such a gang.
  std::int32_t priority_of(const ActorSpec& spec) const;
  void submit(ActorRecord& record, Time waited = 0);
  void count_in_queue(ActorRecord& record);  // It holds its resources already.
  void move_actors_into_queues();
  void apply_new_bindings();
  void submit_beyond(Actions& out);
  void withdraw(ActorRecord& record);
  void place_alone(const Start& start, Actions& out);
  void warn_actor(ActorRecord& record, Time notice, Eviction eviction, Actions& out);
  void remove_gang(GangId id, const std::string& why, Actions& out);
  void remove_gangs_of(ProcessId process, ActorId owner, const std::string& why, Actions& out);
  void announce(GangRecord& record, Actions& out);
  void restore_gang(StoredGang& stored);
  void end_gangs_of_the_lost(Actions& out);
  std::string check_gangs(const std::map<GangId, std::uint32_t>& members) const;

  // Nodes that cannot run a job's program (refusals.cpp).
  void on_refusal(ProcessId process, const Cause& why, Actions& out);
  std::vector<NodeId> excluded_nodes(const ActorRecord& record) const;
  std::vector<NodeId> excluded_nodes(const GangRecord& record) const;
  bool can_move(const ActorRecord& record) const;
  bool can_move(const GangRecord& gang) const;
  void move_starting_members(GangRecord& gang, const Cause& why, Actions& out);
  void move_gang(GangRecord& gang, const Cause& why, Actions& out);
  void start_program_check(const ActorRecord& member, Actions& out);
  void ask_node_about_program(NodeId node, const GangRecord& gang, Actions& out);
  bool awaits_program_check(const ActorRecord& record) const;
  void update_exclusions();

  // Processes, jobs, nodes.
  void process_over(ProcessId id, Cause why, Actions& out, bool was_refused = false);
  void end_job(JobId id, const std::string& reason, Actions& out, EndCause cause = EndCause::lost);
  void kill_program(JobId id, const std::string& reason, EndCause cause, Actions& out);
  void end_job_on(NodeId node, JobId job, Actions& out);
  void close_job_if_gone(JobId id);
  // Makes the next turn judge the waiting gangs again, because the nodes that they may use have changed.
  void reconsider_gangs() {
    nodes_changed_ = true;
    settled_changes_ = ~std::uint64_t{0};
  }
  void lose_node(NodeId id, const std::string& reason, Actions& out, EndCause cause = EndCause::lost);
  void add_to_placement(NodeId id, const NodeInfo& info, bool is_open);
  void return_node(NodeId id, NodeRecord& node, NodeJoin& join, Actions& out);
  void forget_awaited(Actions& out);
  struct Restored;  // what restore() gathers
  void restore_actor(StoredActor& stored, Restored& found, Actions& out);
  std::string claim_lease(const StoredActor& stored);  // empty, or why it cannot be held
  void restore_history(ActorRecord& record, RestartHistory stored);
  void hold_lease(ActorRecord& record, const StoredActor& stored);
  void link_to_owner(const StoredActor& stored, Restored& found);
  void end_the_lost(Restored& found, Actions& out);
  void give_names(const Snapshot& snapshot, Restored& found, Actions& out);

  std::uint64_t next_id(Counter counter, Actions& out);
  void persist(Table table, std::uint64_t id, Actions& out);
  void persist(ActorRecord& record, Actions& out);
  void reply(RequestId request, Answer answer, Turn after, Actions& out);
  void trim(Actions& out);

  Options options_;
  bool ending_ = false;  // the cluster was shut down: whoever waits for a node waits for the next head
  Time now_ = 0;
  Turn turn_ = 1;
  std::uint64_t events_ = 0, orders_ = 0;
  std::uint64_t next_[kCounters] = {1, 1, 1};
  std::uint64_t limits_[kCounters] = {1, 1, 1};
  std::map<NodeId, NodeRecord> nodes_;
  std::map<JobId, JobRecord> jobs_;
  std::unordered_map<ProcessId, ProcessRecord> processes_;
  std::unordered_map<ActorId, ActorRecord> actors_;
  std::unordered_map<std::string, ActorId> names_;
  std::set<std::pair<std::string, ActorId>> stopped_;  // With their full names, which may be empty.
  std::vector<Spawn> deferred_spawns_;                 // They wait for a stopped actor's process to exit.
  // The owner, the key of the journal, and the follower. It includes deleted ones.
  std::set<std::tuple<ActorId, std::uint64_t, ActorId>> followers_;
  std::unordered_map<ActorId, std::vector<Waiter>> waiters_;
  std::uint64_t counts_[5] = {};
  std::set<std::pair<Time, ActorId>> wakes_;  // back-offs, upgrades, and waiters for unknown actors
  std::set<Time> deadlines_;                  // of awaited nodes and jobs
  std::vector<Doomed> doomed_;
  std::vector<IncarnationOver> over_;
  std::set<ProcessId>
      last_told_;  // These drivers hear how their actors end, though this event ended their jobs.
  std::deque<ActorId> dead_actors_;
  std::deque<JobId> dead_jobs_;
  std::vector<DropUpload> unused_uploads_;  // Of the programs that this event has closed.
  std::deque<NodeId> dead_nodes_;
  bool has_new_dead_nodes_ = false;  // Or they have changed, so that some may have to be forgotten.
  std::unordered_map<std::string, NodeId> latest_nodes_;
  Placement placement_;
  std::map<GangId, GangRecord> gangs_;
  std::unordered_map<std::string, GangId> gang_names_;  // of those that were not removed
  GangPtr judged_;                                      // the last one, for others that are alike
  Chance judged_chance_ = Chance::never;
  std::set<std::pair<Time, GangId>> leaving_;  // those with notice
  std::set<std::pair<Time, NodeId>> drained_;  // by then
  Scheduler scheduler_;
  std::vector<ActorId> beyond_;  // of submitted jobs, to be looked at once their gangs are full
  std::size_t alone_ = 0;        // actors that it knows as gangs of their own
  std::optional<QueueTree> queues_;
  std::map<std::uint64_t, Instance> instances_;
  std::uint64_t settled_changes_ = ~std::uint64_t{0};  // of the placement, that gangs were settled at
  bool nodes_changed_ = false;
  JobTable batch_{options_.jobs};
  FailureLedger failures_{options_.max_job_failures};
  std::vector<std::pair<NodeId, Time>> limited_nodes_;  // These expire at that time.
  Time exclusions_due_ = 0;  // Until then, the jobs' excluded nodes are up to date.
  AllocationTable allocations_;
  NestedReservations nested_;
  std::optional<Time> escalation_due_;
  std::uint64_t escalated_at_event_ = 0;
  Time oldest_record_ = 0;  // When the oldest node or batch job that this head has loaded came, or 0.
  bool is_older_than_nodes_ = false;
  Time scheduling_resumes_ = 0;  // Until then, no gang starts while nodes are awaited.
};

}  // namespace troupe::gcs
