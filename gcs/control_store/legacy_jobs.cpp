// Migrates the jobs of release 0.2, in which one actor kept the table and another ran each job.
#include <cstdio>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

// These variables described the submitting process, and the node sets its own.
bool describes_submitter(const std::string& entry) {
  for (const char* prefix : {"TROUPE_CALLED_AS=", "TROUPE_HERITAGE=", "TROUPE_OTHER_FOLDER=", "TROUPE_GANG",
                             "TROUPE_PROCESS=", "CUDA_VISIBLE_DEVICES="})
    if (entry.starts_with(prefix)) return true;
  return false;
}

// That release recorded each submit as a job of the same ID, whose record has the submitter's environment.
void inherit_environment(JobSpec& spec, const JobInfo& submitter) {
  std::map<std::string, std::string> entries;
  for (const std::string& entry : submitter.environment)
    if (!describes_submitter(entry)) entries[entry.substr(0, entry.find('='))] = entry;
  if (auto user = entries.find("TROUPE_USER"); user != entries.end())
    spec.user = user->second.substr(user->first.size() + 1);
  for (const std::string& entry : spec.environment) entries[entry.substr(0, entry.find('='))] = entry;
  spec.environment.clear();
  for (auto& [name, entry] : entries) spec.environment.push_back(std::move(entry));
}

std::int32_t status_in(const std::string& description) {
  constexpr int kSignalBase = 128;
  int number = 0;
  if (std::sscanf(description.c_str(), "exited with status %d", &number) == 1) return number;
  if (std::sscanf(description.c_str(), "was killed by signal %d", &number) == 1) return kSignalBase + number;
  return 1;
}

}  // namespace

void ControlStore::on(ImportJobs& e, Actions& out) {
  auto retire = [&](ActorId id) {
    auto at = actors_.find(id);
    if (at == actors_.end()) return;
    at->second.departure = Departure::deletion;
    doomed_.push_back({id, failure(ErrorKind::cancelled, "the head has taken over its jobs", at->second)});
  };
  for (LegacyJob& legacy : e.jobs) {
    BatchJob& job = legacy.job;
    const JobRecord* submitter = this->job(job.id);
    if (submitter != nullptr) inherit_environment(legacy.spec, submitter->info);
    if (job.is_finished()) continue;
    if (submitter == nullptr) {
      job.held = job.state == JobState::waiting;
      job.note = "the earlier release did not store its environment, so it has only the variables of --env";
    }
    const ActorRecord* runner = actor(named(legacy_runner_name(job.id)));
    if (job.is_running()) {
      job.places = {{{}, TaskState::started}};
      // Without a live runner, follow_legacy_runners() ends the attempt.
      job.runner = runner != nullptr ? runner->spec->actor : e.keeper;
      job.runner_incarnation = runner != nullptr ? runner->incarnation : kAllIncarnations;
      job.gang = named_gang(legacy_runner_name(job.id));
    } else {
      if (runner != nullptr) retire(runner->spec->actor);
      remove_gang(named_gang(legacy_runner_name(job.id)), "the head has taken over its job", out);
    }
  }
  retire(e.keeper);
  batch_.import(std::move(e.jobs), now_);
}

void ControlStore::on(LegacyCommandEnded& e, Actions&) {
  const BatchJob* job = batch_.job(e.job);
  if (job == nullptr || !job->runner) return;
  batch_.report({job->key(0), AttemptCause::exited, status_in(e.description), e.description}, now_);
}

void ControlStore::follow_legacy_runners() {
  if (batch_.followed().empty()) return;
  for (JobId id : std::set(batch_.followed())) {
    const BatchJob& job = *batch_.job(id);
    const ActorRecord* runner = actor(job.runner);
    if (runner != nullptr && runner->incarnation == job.runner_incarnation &&
        (runner->phase == ActorPhase::starting || runner->phase == ActorPhase::alive))
      continue;
    const GangRecord* record = gang(job.gang);
    TaskStatus status{job.key(0), AttemptCause::node_lost, kNoStatus, "the job's runner is gone"};
    if (job.history.back().cause != AttemptCause::none) {
      status.message.clear();
    } else if (record != nullptr && record->was_evicted) {
      status.cause = AttemptCause::preempted;
      status.message = record->eviction.why;
    } else if (job.runner_incarnation != kAllIncarnations &&
               (runner == nullptr || runner->phase == ActorPhase::dead)) {
      // A runner ends itself after its command, and the node's next report brings the exit status.
      batch_.node_lost(id, 0, status.message, false, now_);
      continue;
    }
    batch_.report(status, now_);
  }
}

}  // namespace troupe::gcs
