// Migrates the jobs of release 0.2, in which one actor kept the table and another ran each job.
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

}  // namespace

void ControlStore::on(ImportJobs& e, Actions& out) {
  auto retire = [&](ActorId id) {
    auto at = actors_.find(id);
    if (at == actors_.end()) return;
    at->second.departure = Departure::deletion;
    doomed_.push_back({id, failure(ErrorKind::cancelled, "the head has taken over its jobs", at->second)});
  };
  std::vector<TaskStatus> interrupted;
  for (LegacyJob& legacy : e.jobs) {
    BatchJob& job = legacy.job;
    const JobRecord* submitter = this->job(job.id);
    if (submitter != nullptr) inherit_environment(legacy.spec, submitter->info);
    if (job.is_finished()) continue;
    if (submitter == nullptr) {
      job.held = job.state == JobState::waiting;
      job.note = "the earlier release did not store its environment, so it has only the variables of --env";
    }
    retire(named(legacy_runner_name(job.id)));
    remove_gang(named_gang(legacy_runner_name(job.id)), "the head has taken over its job", out);
    if (!job.is_running()) continue;
    job.places = {{{}, TaskState::started}};
    bool is_ending = job.history.back().cause != AttemptCause::none;
    interrupted.push_back(
        {job.key(0), AttemptCause::node_lost, kNoStatus, is_ending ? "" : "the job's runner is gone"});
  }
  retire(e.keeper);
  batch_.import(std::move(e.jobs), now_);
  for (const TaskStatus& status : interrupted) batch_.report(status, now_);
}

}  // namespace troupe::gcs
