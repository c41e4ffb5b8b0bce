// Presents the programs that have actors or gangs, such as sweeps and deployments, as if they were batch
// jobs.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"
#include "gcs/control_store/program_text.h"

namespace troupe::gcs {
namespace {

ProgramView describe_program(const ControlStore& core, const JobRecord& record) {
  ProgramView view;
  view.job.id = view.job.submission = record.info.job;
  view.job.submitted = record.started_at;
  view.spec.name = program_name(record.info);
  view.spec.user = core.user_of(record.info.job);
  view.spec.owner = record.info.owner;
  view.spec.command = program_command(record.info);
  view.spec.workdir = record.info.directory;
  view.spec.queue = record.queue;
  return view;
}

// Adds those that have requested resources outside a batch job.
void add_ended_programs(const ControlStore& core, std::map<JobId, ProgramView>& views) {
  for (const auto& [id, record] : core.jobs()) {
    if (!record.ended || record.queue.empty() || core.batch().knows(record.info.batch_job)) continue;
    ProgramView view = describe_program(core, record);
    view.job.state = JobState::stopped;
    view.job.began = record.started_at;
    view.job.ended = record.ended_at;
    view.job.ran = record.ended_at - record.started_at;
    view.reason.text = record.reason;
    views.try_emplace(id, std::move(view));
  }
}

}  // namespace

// A program that runs in a batch job is represented by that job.
std::map<JobId, ProgramView> ControlStore::listed_programs(Time now) const {
  std::map<JobId, ProgramView> views;
  auto view_of = [&](JobId id) -> ProgramView* {
    const JobRecord* record = job(id);
    const BatchJob* host = record != nullptr ? batch_.job(record->info.batch_job) : nullptr;
    if (host != nullptr && host->is_running() && !record->ended &&
        batch_.spec(*host).owner == record->info.owner)
      return nullptr;
    auto [at, is_new] = views.try_emplace(id);
    ProgramView& view = at->second;
    if (!is_new) return &view;
    view.job.id = view.job.submission = id;
    view.job.submitted = now;
    if (record == nullptr) return &view;  // Only a detached gang is left of it.
    view = describe_program(*this, *record);
    if (const ActorRecord* any = record->actors.first(); any != nullptr && record->queue.empty())
      view.spec.queue = queue_of(*any->spec);
    if (view.spec.queue.empty()) view.spec.queue = inherited_queue(record->info);
    return &view;
  };
  auto run = [](BatchJob& shown) {
    if (!shown.history.empty()) return;
    shown.state = JobState::running;
    shown.starts = shown.attempts = 1;
    shown.began = shown.submitted;
    shown.history.push_back({.number = 1, .started = shown.began});
  };
  auto hold = [&](ProgramView& view, const Allocation& allocation, const std::vector<std::string>& nodes) {
    run(view.job);
    std::vector<std::string>& all = view.job.history.back().nodes;
    all.insert(all.end(), nodes.begin(), nodes.end());
    view.spec.resources.add(allocation.total);
    view.spec.user = allocation.terms.user;
    view.spec.queue = allocation.queue;
  };
  for (const auto& [id, record] : jobs_) {
    if (record.queue.empty() && record.live == 0) continue;
    std::string reason;
    bool waits = record.actors.any([&](const ActorRecord& one) {
      if (!one.spec->resources.empty() && placement_.waits(one.spec->actor)) reason = waiting_reason(one);
      return !reason.empty();
    });
    ProgramView* view = waits || !record.ended ? view_of(id) : nullptr;
    if (view != nullptr && waits) view->reason = {WaitReason::resources, std::move(reason)};
  }
  for (auto at = gangs_.begin(); at != gangs_.end() && !job_of_gang(at->first); ++at) {
    const GangRecord& record = at->second;
    ProgramView* view = record.removed ? nullptr : view_of(record.job);
    if (view == nullptr) continue;
    GangState state = state_of(record);
    view->spec.owner = record.spec->demand.user;
    if (const Allocation* held = allocation(at->first.value))
      hold(*view, *held, state.nodes);
    else
      view->reason = {state.reason, state.waiting};
  }
  for (const auto& [holder, held] : allocations_.all()) {
    const ActorRecord* record = held.total.empty() ? nullptr : actor({holder});
    if (ProgramView* view = record != nullptr && !record->ending ? view_of(held.job) : nullptr)
      hold(*view, held, {nodes_.at(record->node).info.name});
  }
  for (auto node = nodes_.begin(); is_older_than_nodes_ && node != nodes_.end(); ++node) {
    for (const TaskKey& task : node->second.unknown_tasks) {
      ProgramView* view = batch_.knows(task.job) ? nullptr : view_of(task.job);
      if (view == nullptr) continue;
      view->spec.name = "unknown";
      view->job.submitted = task.started;
      run(view->job);
      view->job.history.back().nodes.push_back(node->second.info.name);
    }
  }
  for (auto& [id, view] : views) {
    if (view.reason.text.empty()) run(view.job);  // It may be between two reservations.
    if (view.job.state == JobState::running) view.reason = {};
  }
  return views;
}

Result<std::vector<ProgramView>> ControlStore::select_programs(JobFilter& filter, Time now) const {
  std::vector<ProgramView> selected;
  std::map<JobId, ProgramView> all = listed_programs(now);
  if (filter.with_ended_programs) add_ended_programs(*this, all);
  for (auto& [id, view] : all) {
    bool is_named = filter.ids.empty() || std::ranges::count(filter.ids, id) > 0;
    if (is_named && matches_filter(view.job, view.spec, filter)) selected.push_back(std::move(view));
  }
  for (JobId id : filter.ids) {
    if (!all.contains(id) && !batch_.knows(id)) return unknown_batch_job(id);
  }
  bool has_ids = !filter.ids.empty();
  std::erase_if(filter.ids, [&](JobId id) { return all.contains(id); });
  filter.selects_nothing = has_ids && filter.ids.empty();
  return selected;
}

Error ControlStore::unknown_batch_job(JobId id) const {
  if (job(id) == nullptr)
    return {ErrorKind::not_found, fmt::format("job {} not found; see `troupe job list`", id.value)};
  return {ErrorKind::not_found,
          fmt::format("job {0} is a program, not a batch job; see `troupe list actors --job {0}` and `troupe "
                      "logs job:{0}`",
                      id.value)};
}

// Its detached actors and gangs end with it.
void ControlStore::kill_program(JobId id, const std::string& reason, EndCause cause, Actions& out) {
  stop_unknown_tasks(id, out);
  if (auto found = jobs_.find(id); found != jobs_.end()) {
    // Unlike a driver that exits, this one still waits for its calls.
    last_told_.insert(found->second.driver);
    end_job(id, reason, out, cause);
    auto why = std::make_shared<Error>(ErrorKind::cancelled, reason);
    found->second.actors.each([&](ActorRecord& record) { doomed_.push_back({record.spec->actor, why}); });
  }
  std::vector<GangId> gangs;
  for (const auto& [gang, record] : gangs_) {
    if (record.job == id) gangs.push_back(gang);
  }
  for (GangId gang : gangs) remove_gang(gang, reason, out);
}

}  // namespace troupe::gcs
