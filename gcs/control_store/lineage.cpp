// Finds the work within which a program, a batch job or a request was started (docs/design/policy.md).
#include <algorithm>
#include <sstream>
#include <utility>

#include "core/os/process.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

// A request that is only briefly held back is not worth moving to the scheduler.
constexpr Time kEscalationDelay = 1'000;
// Placement gets only what gangs leave over, so an actor joins their queue after this time.
constexpr Time kStarvationDelay = 10'000;

// A host ID ends with the mount namespace, which a worker need not share with its agent.
std::string_view machine_of(std::string_view host_id) { return host_id.substr(0, host_id.rfind('-')); }

}  // namespace

// A worker passes its ID on to the programs that it starts. That ID may be one of another cluster.
const ProcessRecord* ControlStore::enclosing_worker(const JobInfo& info, ProcessId& id) const {
  id = {std::strtoull(find_variable(info.environment, "TROUPE_PROCESS").value_or("").c_str(), nullptr, 10)};
  const ProcessRecord* worker = process(id);
  if (worker == nullptr || !worker->node || worker->job >= info.job) return nullptr;
  bool is_plausible = machine_of(nodes_.at(worker->node).info.host_id) == machine_of(info.host_id) &&
                      job(worker->job) != nullptr && job(worker->job)->info.owner == info.owner;
  return is_plausible ? worker : nullptr;
}

const GangRecord* ControlStore::gang_of_running_job(JobId id, const std::string& owner) const {
  const BatchJob* host = batch_.job(id);
  return host != nullptr && host->is_running() && batch_.spec(*host).owner == owner ? gang(host->gang)
                                                                                    : nullptr;
}

// Returns the first of these processes that is the driver of a running program.
const JobRecord* ControlStore::driver_among(std::istream& pids, const std::string& host_id,
                                            JobId younger) const {
  constexpr int kMaxPids = 64;
  std::int32_t pid = 0;
  for (int count = 0; count < kMaxPids && pids >> pid; ++count) {
    for (const auto& [id, program] : jobs_)
      if (program.info.pid == pid && !program.ended && id < younger && program.info.host_id == host_id)
        return &program;
  }
  return nullptr;
}

void ControlStore::link_to_parent(JobRecord& program) {
  program.unit = program.info.job;
  if (ProcessId id; const ProcessRecord* worker = enclosing_worker(program.info, id)) {
    program.parent = id;
    program.unit = jobs_.at(worker->job).unit;
  } else if (const GangRecord* host = gang_of_running_job(program.info.batch_job, program.info.owner)) {
    program.unit = host->unit;
  } else {
    std::istringstream ancestors(find_variable(program.info.environment, "TROUPE_ANCESTORS").value_or(""));
    const JobRecord* outer = driver_among(ancestors, program.info.host_id, program.info.job);
    if (outer != nullptr && outer->info.owner == program.info.owner) program.unit = outer->unit;
  }
}

// The client has described itself as "job ID", "process ID" or "pids HOST PID...", with its ancestors.
JobId ControlStore::unit_of(const BatchJob& submitted) const {
  const JobSpec& spec = batch_.spec(submitted);
  std::istringstream submitter(find_variable(spec.environment, "TROUPE_PARENT").value_or(""));
  std::string kind, host;
  std::uint64_t number = 0;
  const JobRecord* program = nullptr;
  if (submitter >> kind && kind == "pids" && submitter >> host) {
    program = driver_among(submitter, host, submitted.id);
  } else if (submitter >> number && kind == "job") {
    if (const GangRecord* parent = gang_of_running_job({number}, spec.owner)) return parent->unit;
  } else if (const ProcessRecord* worker = kind == "process" ? process({number}) : nullptr) {
    program = job(worker->job);
  }
  return program != nullptr && program->info.owner == spec.owner ? program->unit : submitted.id;
}

// The enclosing batch job has precedence over TROUPE_QUEUE. That holds after its end too, because its
// processes can still make requests until they have been stopped.
std::string ControlStore::queue_within(JobId host, const std::string& owner,
                                       const std::vector<std::string>& environment) const {
  if (!queues_) return {};
  const BatchJob* parent = batch_.job(host);
  if (parent == nullptr || batch_.spec(*parent).owner != owner)
    return find_variable(environment, "TROUPE_QUEUE").value_or("");
  const std::string& queue = batch_.spec(*parent).queue;
  return find_queue(*queues_, queue) != nullptr ? queue : "";
}

std::string ControlStore::inherited_queue(const JobSpec& spec) const {
  std::istringstream submitter(find_variable(spec.environment, "TROUPE_PARENT").value_or(""));
  std::string kind;
  std::uint64_t number = 0;
  bool is_within_job = submitter >> kind >> number && kind == "job";
  return queue_within(is_within_job ? JobId{number} : JobId(), spec.owner, spec.environment);
}

std::string ControlStore::inherited_queue(const JobInfo& info) const {
  return queue_within(info.batch_job, info.owner, info.environment);
}

// Processes get increasing IDs, so each step leads to an older one.
Lineage ControlStore::lineage_of(JobId program_id, ProcessId spawner, bool is_detached) const {
  const JobRecord* program = job(program_id);
  if (program == nullptr) return {};
  Lineage lineage{program->unit};
  if (is_detached) return lineage;
  if (const GangRecord* host = gang_of_running_job(program->info.batch_job, program->info.owner))
    lineage.parents.push_back(host->spec->demand.id);
  while (const ProcessRecord* from = process(spawner)) {
    const ActorRecord* parent = from->light ? nullptr : from->hosted.first();
    if (parent != nullptr)
      lineage.parents.push_back(parent->bundle != kAnyBundle ? parent->spec->seat.gang
                                                             : GangId{parent->spec->actor.value});
    const JobRecord* outer = job(from->job);
    ProcessId next = parent != nullptr  ? (parent->spec->detached ? ProcessId() : parent->spawner())
                     : outer != nullptr ? outer->parent
                                        : ProcessId();
    if (next >= spawner) break;
    spawner = next;
  }
  return lineage;
}

void ControlStore::update_lineage(const ActorRecord& record) {
  scheduler_.set_lineage({record.spec->actor.value},
                         lineage_of(record.job, record.spawner(), record.spec->detached));
}

void ControlStore::update_lineage(const GangRecord& record) {
  GangId id = record.spec->demand.id;
  scheduler_.set_lineage(id, job_of_gang(id) ? Lineage{record.unit}
                                             : lineage_of(record.job, spawner_of(id), record.spec->detached));
}

// Programs and batch jobs take their IDs from one counter, so each comes after its parent.
void ControlStore::restore_lineage() {
  std::set<JobId> ids = batch_.running();
  for (const auto& [id, program] : jobs_) ids.insert(id);
  for (JobId id : ids) {
    if (auto program = jobs_.find(id); program != jobs_.end())
      link_to_parent(program->second);
    else if (auto held = gangs_.find(batch_.job(id)->gang); held != gangs_.end())
      held->second.unit = unit_of(*batch_.job(id));
  }
  for (const auto& [id, record] : gangs_) update_lineage(record);
  for (const auto& [id, record] : actors_) {
    if (record.node) update_lineage(record);
    if (placement_.waits(id)) offer_parent_reservation(record);
  }
}

const ActorRecord* ControlStore::lender_for(const ActorRecord& record) const {
  const ActorSpec& spec = *record.spec;
  if (spec.resources.empty() || spec.detached || (spec.seat.gang && !spec.seat.elsewhere)) return nullptr;
  const ProcessRecord* worker = process(jobs_.at(record.job).parent);
  return worker != nullptr && !worker->light ? worker->hosted.first() : nullptr;
}

void ControlStore::offer_parent_reservation(const ActorRecord& record) {
  if (const ActorRecord* lender = lender_for(record)) nested_.wait(record, *lender);
}

// A drain does not matter here, because the lender is work that may finish.
void ControlStore::place_borrowers(Actions& out) {
  auto may_borrow = [this](ActorId id, ActorId lender_id) {
    if (!placement_.waits(id)) return false;
    const ActorRecord &record = actors_.at(id), &lender = actors_.at(lender_id);
    const std::string& node = record.home.empty() ? record.spec->node : record.home;
    return !lender.ending && (node.empty() || node == nodes_.at(lender.node).info.name) &&
           std::ranges::count(excluded_nodes(record), lender.node) == 0;
  };
  for (NestedReservations::Loan& loan : nested_.settle(may_borrow)) {
    ActorRecord& record = actors_.at(loan.borrower);
    NodeId node = actors_.at(loan.lender).node;
    placement_.cancel(loan.borrower);
    withdraw(record);
    placement_.claim(node, {}, {});
    record.lender = loan.lender;
    begin_incarnation(record, {loan.borrower, node, std::move(loan.gpus)}, out);
  }
}

// The lender has returned its resources. Where it had them from the node, each borrower takes over its part
// until it has exited.
void ControlStore::evict_borrowers(ActorId lender, Actions& out) {
  for (ActorId id : nested_.end(lender)) {
    ActorRecord& borrower = actors_.at(id);
    lend(borrower, false);
    if (placement_.claim(borrower.node, borrower.spec->resources, borrower.gpus)) {
      placement_.give_back(borrower.node, {}, {});
      borrower.lender = {};
      open_allocation(borrower);
      persist(borrower, out);
    }
    move_out(borrower, {"the actor whose resources it used has exited"}, out);
  }
}

// Without queues, placement grants actors directly, and knows nothing of who waits for whom. So the scheduler
// takes over the requests of started work while something is reserved. It then also needs the request for
// which placement has reserved a node.
void ControlStore::plan_escalation() {
  bool is_reserved = (scheduler_.first() && (!gangs_.empty() || alone_ != 0)) || placement_.reserving();
  bool has_just_escalated = escalated_at_event_ == events_;
  if (is_reserved && !has_just_escalated && !queues_ && placement_.waiting() > 0)
    escalation_due_ = now_ + kEscalationDelay;
}

void ControlStore::escalate_blocked_actors() {
  if (now_ < escalation_due_.value_or(now_)) return;
  escalation_due_.reset();
  escalated_at_event_ = events_;
  ActorId reserving = placement_.reserving();
  std::vector<ActorId> blocked;
  for (const Placement::Line& line : placement_.lines()) {
    if (line.wanted.empty() || line.seat.queued || (line.seat.gang && !line.seat.elsewhere)) continue;
    for (const auto& [order, id] : line.actors) {
      bool has_started = scheduler_.has_running_work(jobs_.at(actors_.at(id).job).unit);
      bool is_starving = order == line.actors.begin()->first && !gangs_.empty() && scheduler_.first() &&
                         now_ - actors_.at(id).enqueued_at >= kStarvationDelay;
      if ((has_started || is_starving) && id != reserving && !placement_.needs_another_node(id))
        blocked.push_back(id);
    }
  }
  if (reserving && !blocked.empty()) blocked.insert(blocked.begin(), reserving);
  for (ActorId id : blocked) {
    ActorRecord& record = actors_.at(id);
    if (record.queued) continue;
    submit(record, id == reserving ? kEscalationDelay : 0);
    enqueue(record);
  }
}

}  // namespace troupe::gcs
