// Connects the job table to the scheduler: each attempt of a batch job reserves a gang.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"
#include "gcs/jobs/admission.h"

namespace troupe::gcs {
namespace {

constexpr Time kTimeToReport = 2'000;  // An evicted job's node needs this time after the grace period.

bool is_loopback_address(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

GangPtr gang_spec_of(GangId id, const JobSpec& spec, bool overran) {
  auto gang = std::make_shared<GangSpec>();
  Demand& demand = gang->demand;
  demand.id = id;
  demand.bundles.assign(spec.nodes, spec.resources);
  demand.strategy = spec.launch == JobLaunch::once ? Strategy::pack : Strategy::strict_spread;
  demand.queue = spec.queue;
  demand.priority = spec.priority;
  demand.estimate = overran ? spec.time_limit : spec.duration();
  demand.gives_way = demand.estimate != spec.time_limit;
  demand.preemptible = spec.preemptible;
  demand.notice = spec.grace + kTimeToReport;
  demand.topology = spec.topology;
  demand.user = spec.owner;
  gang->name = "job " + to_string(job_of_gang(id));
  gang->detached = true;
  gang->excluded_nodes = spec.excluded_nodes;
  gang->allowed_nodes = spec.allowed_nodes;
  gang->takes_whole_nodes = spec.takes_whole_nodes;
  return gang;
}

}  // namespace

Result<void> ControlStore::admit_job(JobSpec& spec, const std::vector<std::uint32_t>& array_indexes) const {
  if (spec.queue.empty()) spec.queue = kDefaultQueue;
  auto check_demand = [&] { return scheduler_.check_demand(gang_spec_of({}, spec, false)->demand); };
  Result<void> accepted = check_submission(spec, array_indexes);
  if (accepted) accepted = check_demand();
  if (!accepted || !queues_) return accepted;
  Resources requested = spec.resources;
  accepted = apply_bounds(spec, bounds_of(spec.queue));
  if (accepted && spec.resources != requested) return check_demand();
  return accepted;
}

void ControlStore::on(SubmitJob& e, Actions& out) {
  Result<void> accepted = admit_job(e.spec, e.array_indexes);
  if (accepted && e.spec.is_singleton) accepted = batch_.follow_namesakes(e.spec);
  if (accepted) accepted = batch_.check_capacity(e.spec, std::max<std::size_t>(e.array_indexes.size(), 1));
  if (!accepted) return reply(e.request, accepted.error(), 0, out);
  JobId id{next_id(Counter::job, out)};
  for (std::size_t i = 0; i < e.array_indexes.size(); ++i) (void)next_id(Counter::job, out);
  batch_.submit(id, std::move(e.spec), e.array_indexes, e.held, now_);
  reply(e.request, JobsChanged{{id}}, turn_, out);
}

// A running attempt keeps its resources, but the scheduler needs its new priority and its expected end.
void ControlStore::refresh_job_gang(const BatchJob& job, Actions& out) {
  auto found = gangs_.find(job.gang);
  if (found == gangs_.end() || found->second.phase == GangPhase::leaving) return;
  GangRecord& record = found->second;
  if (record.phase == GangPhase::waiting) {
    ReserveGang again{job.gang};
    remove_gang(job.gang, "its job has changed", out);
    return carry_out(again, out);
  }
  record.spec = gang_spec_of(job.gang, batch_.spec(job), job.overran);
  scheduler_.submit(demand_of(record), now_);
  update_lineage(record);
  scheduler_.started(job.gang, *placement_.bundles().parts(job.gang), job.history.back().started,
                     job.backfilled);
  settled_changes_ = ~std::uint64_t{0};
}

void ControlStore::kill_batch_job(const JobEnd& e, Actions& out) {
  auto selected = batch_.select({.ids = {e.job}});
  std::vector<JobId> ids;
  for (const BatchJob* job : *selected) ids.push_back(job->id);
  for (JobId id : ids) {
    stop_unknown_tasks(id, out);
    (void)batch_.kill(id, e.reason, now_);
  }
  reply(e.request, Done{"job " + to_string(e.job)}, turn_, out);
}

// Carrying out the job table's effects frees resources, which may start other jobs.
void ControlStore::settle_all(Actions& out) {
  do {
    for (JobEffect& effect : batch_.take_effects())
      std::visit([&](auto& one) { carry_out(one, out); }, effect);
    doom_the_doomed(out);
    if (now_ >= exclusions_due_ && !limited_nodes_.empty()) nodes_changed_ = true;
    settle(out);
  } while (batch_.has_effects());
}

void ControlStore::carry_out(SaveJobRecord& effect, Actions& out) {
  persist(static_cast<Table>(static_cast<int>(Table::submissions) + static_cast<int>(effect.kind)), effect.id,
          out);
}

// A gang that waits is not stored, because the next head derives it from the job.
void ControlStore::carry_out(ReserveGang& effect, Actions& out) {
  const BatchJob* job = batch_.job(job_of_gang(effect.gang));
  if (job == nullptr || job->gang != effect.gang || gangs_.contains(effect.gang)) return;
  GangRecord& record = gangs_[effect.gang];
  record.spec = gang_spec_of(effect.gang, batch_.spec(*job), job->overran);
  record.job = job->id;
  record.unit = unit_of(*job);
  auto requeued = std::ranges::find(job->history.rbegin(), job->history.rend(), AttemptCause::requeued,
                                    &JobAttempt::cause);
  record.submitted = requeued != job->history.rend() ? requeued->ended : job->submitted;
  record.infeasible = true;  // It has not been judged yet.
  placement_.add_gang(effect.gang, record.spec->demand.bundles);
  judge_new(record, out);
}

void ControlStore::carry_out(ReleaseGang& effect, Actions& out) {
  if (effect.ended != 0) close_allocation(effect.gang.value, effect.ended, out);
  remove_gang(effect.gang, "its job has ended", out);
  settled_changes_ = ~std::uint64_t{0};
}

void ControlStore::carry_out(RunTask& effect, Actions& out) { out.push_back({turn_, effect}); }
void ControlStore::carry_out(LimitTask& effect, Actions& out) { out.push_back({turn_, effect}); }
void ControlStore::carry_out(DropUpload& effect, Actions& out) { out.push_back({turn_, std::move(effect)}); }
void ControlStore::carry_out(JobUpdate& effect, Actions& out) { out.push_back({0, std::move(effect)}); }
void ControlStore::carry_out(StopTask& effect, Actions& out) { out.push_back({turn_, effect}); }

const std::string* ControlStore::owner_of(JobId id) const {
  if (const JobRecord* found = job(id)) return &found->info.owner;
  const BatchJob* found = batch_.job(id);
  const Submission* submission = batch_.submission(found != nullptr ? found->submission : id);
  return submission != nullptr ? &submission->spec.owner : nullptr;
}

const BatchJob* ControlStore::batch_job_of(GangId gang) const {
  const BatchJob* job = batch_.job(job_of_gang(gang));
  return job != nullptr && job->gang == gang ? job : nullptr;
}

void ControlStore::start_batch_job(const Start& start) {
  const BatchJob* job = batch_job_of(start.gang);
  if (job == nullptr) return;
  std::vector<JobTable::PlacedOn> nodes;
  const NodeInfo& first = nodes_.at(start.nodes.front()).info;
  for (NodeId id : start.nodes) {
    const NodeInfo& node = nodes_.at(id).info;
    nodes.push_back({id, node.name});
    const NodeInfo& unreachable = is_loopback_address(first.address) ? first : node;
    if (batch_.spec(*job).launch == JobLaunch::once || node.host_id == first.host_id ||
        !is_loopback_address(unreachable.address))
      continue;
    return batch_.refuse_placement(
        job->id,
        fmt::format("other machines cannot reach node {} at {}; start it with `troupe node --host auto`",
                    unreachable.name, unreachable.address),
        now_);
  }
  batch_.placed(job->id, nodes, start.backfilled, now_);
}

void ControlStore::evict_batch_job(GangId gang, AttemptCause cause, const std::string& why, Time notice) {
  const BatchJob* job = batch_job_of(gang);
  if (job == nullptr) return;
  const JobSpec& spec = batch_.spec(*job);
  Time grace = cause == AttemptCause::drained ? notice - std::min(kTimeToReport, notice / 2) : spec.grace;
  if (spec.time_limit > 0 && job->is_running())
    grace =
        std::min(grace, std::max<Time>(job->history.back().started + spec.time_limit - now_, 0) + spec.grace);
  batch_.end_attempt(job->id, cause, why, grace, now_);
}

// The job table is restored first. Returns false for a gang that is not needed.
bool ControlStore::prepare_job_gang(StoredGang& stored, Actions& out) {
  GangId id = stored.spec->demand.id;
  const BatchJob* job = batch_job_of(id);
  if (stored.parts.empty()) {
    persist(Table::gangs, id.value, out);
    return false;
  }
  if (job == nullptr || !job->is_running()) {
    stored.removed = true;
  } else {
    stored.spec = gang_spec_of(id, batch_.spec(*job), job->overran);
  }
  return true;
}

void ControlStore::end_jobs_without_gangs() {
  for (JobId id : std::set(batch_.running())) {
    const BatchJob& job = *batch_.job(id);
    const GangRecord* record = gang(job.gang);
    if (record != nullptr && record->phase != GangPhase::waiting) continue;
    for (std::uint32_t rank = 0, tasks = job.history.back().tasks; rank < tasks; ++rank)
      batch_.node_lost(id, rank, "the head could not restore the job's reservation", true, now_);
  }
}

}  // namespace troupe::gcs
