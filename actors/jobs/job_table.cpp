#include "actors/jobs/job_table.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::jobs {
namespace {

constexpr std::ptrdiff_t kMostEnded = 1'000;

const char* stopped_while_waiting(const JobState& job) {
  return job.began == 0 ? "before it started" : "while waiting to restart";
}

}  // namespace

const char* to_string(JobPhase phase) {
  constexpr const char* kNames[] = {"waiting", "running", "stopping", "succeeded", "failed", "stopped"};
  return kNames[static_cast<int>(phase)];
}

const JobState* JobTable::find(std::uint64_t number) const {
  auto found = jobs_.find(number);
  return found == jobs_.end() ? nullptr : &found->second;
}

void JobTable::add(std::uint64_t number, const JobPlan& plan, Time now) {
  auto has_ended = [](const auto& job) { return job.second.has_ended(); };
  if (std::count_if(jobs_.begin(), jobs_.end(), has_ended) >= kMostEnded)
    jobs_.erase(std::find_if(jobs_.begin(), jobs_.end(), has_ended));
  JobState& job = jobs_[number];
  job.plan = plan;
  job.submitted = now;
}

bool JobTable::begin(std::uint64_t number, const std::string& node, std::uint64_t log, Time now) {
  auto found = jobs_.find(number);
  if (found == jobs_.end() || found->second.has_ended()) return false;
  JobState& job = found->second;
  if (job.phase == JobPhase::stopping) {
    close(job, JobPhase::stopped, stopped_while_waiting(job), now);
    return false;
  }
  // The last one who ran it did not come to its end.
  if (job.phase == JobPhase::running && job.attempts > job.plan.retries) {
    std::string more = job.plan.memory > 0 ? ", possibly because the job ran out of memory" : "";
    close(job, JobPhase::failed, fmt::format("node {} or the job's runner on it was lost{}", job.node, more),
          now);
    return false;
  }
  job.phase = JobPhase::running;
  job.note = "";
  job.node = node;
  job.log = log;
  if (job.attempts++ == 0 && job.began == 0) job.began = now;
  return true;
}

bool JobTable::end(std::uint64_t number, std::int32_t status, const std::string& how, Time now) {
  auto found = jobs_.find(number);
  if (found == jobs_.end() || found->second.has_ended()) return false;
  JobState& job = found->second;
  job.status = status;
  if (job.phase == JobPhase::stopping) {
    close(job, JobPhase::stopped, how, now);
  } else if (status == 0) {
    close(job, JobPhase::succeeded, "", now);
  } else if (job.attempts > job.plan.retries) {
    close(job, JobPhase::failed, how, now);
  } else {
    job.phase = JobPhase::waiting;
    job.note = "attempt " + std::to_string(job.attempts) + " " + how;
    return true;
  }
  return false;
}

void JobTable::yield(std::uint64_t number, Time now) {
  auto found = jobs_.find(number);
  if (found == jobs_.end() || found->second.has_ended()) return;
  JobState& job = found->second;
  if (job.phase == JobPhase::stopping) return close(job, JobPhase::stopped, "while being preempted", now);
  job.phase = JobPhase::waiting;
  job.note = fmt::format("preempted on node {}; restarts when resources are available", job.node);
  job.node = "";
  if (job.attempts > 0) --job.attempts;  // nothing has failed
}

void JobTable::lose_node(std::uint64_t number, Time now) {
  auto found = jobs_.find(number);
  if (found == jobs_.end() || found->second.has_ended() || found->second.node.empty()) return;
  JobState& job = found->second;
  std::string note = "node " + job.node + " was lost";
  if (job.phase == JobPhase::stopping) return close(job, JobPhase::stopped, note, now);
  if (job.attempts > job.plan.retries) return close(job, JobPhase::failed, note, now);
  job.phase = JobPhase::waiting;
  job.note = note + "; restarts when resources are available";
  job.node = "";
}

void JobTable::lose(std::uint64_t number, const std::string& why, Time now) {
  auto found = jobs_.find(number);
  if (found == jobs_.end() || found->second.has_ended()) return;
  JobState& job = found->second;
  bool is_asked_for = job.phase == JobPhase::stopping;
  close(job, is_asked_for ? JobPhase::stopped : JobPhase::failed,
        is_asked_for && job.node.empty() ? stopped_while_waiting(job) : why, now);
}

bool JobTable::stop(std::uint64_t number) {
  auto found = jobs_.find(number);
  if (found == jobs_.end() || found->second.has_ended()) return false;
  found->second.phase = JobPhase::stopping;
  return true;
}

void JobTable::close(JobState& job, JobPhase phase, const std::string& note, Time now) {
  job.phase = phase;
  job.note = note;
  job.ended = now;
}

}  // namespace troupe::jobs
