#include "gcs/jobs/failure_ledger.h"

#include <algorithm>

namespace troupe::gcs {
namespace {

constexpr std::size_t kMinSuspectStreak = 2, kMaxRemembered = 1000, kMaxJobsOfArray = 8;

}  // namespace

void FailureLedger::failed(JobId submission, JobId job, const std::string& node, const std::string& user) {
  if (max_failures_ == 0 || fails_everywhere_.contains(submission)) return;
  for (auto& [other, streak] : streaks_) {
    if (other == node || !streak.contains(submission)) continue;
    version_ += streak.size() >= kMinSuspectStreak ? 1 : 0;
    streak.erase(submission);
    if (fails_everywhere_.size() >= kMaxRemembered) fails_everywhere_.erase(fails_everywhere_.begin());
    fails_everywhere_.insert(submission);
    return;
  }
  if (streaks_.size() >= kMaxRemembered)
    std::erase_if(streaks_, [](const auto& entry) { return entry.second.size() < kMinSuspectStreak; });
  Streak& streak = streaks_[node];
  if (streak.size() >= kMaxRemembered) streak.erase(streak.begin());
  streak[submission].user = user;
  if (std::set<JobId>& jobs = streak[submission].jobs; jobs.size() < kMaxJobsOfArray) jobs.insert(job);
}

std::vector<std::string> FailureLedger::succeeded(JobId submission, JobId job,
                                                  const std::vector<std::string>& nodes) {
  for (const std::string& node : nodes) {
    auto streak = streaks_.extract(node);
    if (streak && streak.mapped().size() >= kMinSuspectStreak) ++version_;
  }
  std::vector<std::string> at_fault;
  for (auto& [node, streak] : streaks_) {
    auto entry = streak.find(submission);
    if (entry == streak.end() || !entry->second.jobs.contains(job)) continue;
    entry->second.has_succeeded_elsewhere = true;
    std::set<std::pair<std::string, JobId>> witnesses;
    for (const auto& [id, failures] : streak) {
      if (failures.has_succeeded_elsewhere)
        witnesses.emplace(failures.user, failures.user.empty() ? id : JobId());
    }
    if (witnesses.size() >= max_failures_) at_fault.push_back(node);
  }
  for (const std::string& node : at_fault) streaks_.erase(node);
  version_ += at_fault.size();
  return at_fault;
}

std::vector<std::string> FailureLedger::suspects_of(JobId submission, JobId job) const {
  std::vector<std::string> suspects;
  for (const auto& [node, streak] : streaks_) {
    auto entry = streak.find(submission);
    if (streak.size() >= kMinSuspectStreak && entry != streak.end() && entry->second.jobs.contains(job))
      suspects.push_back(node);
  }
  return suspects;
}

}  // namespace troupe::gcs
