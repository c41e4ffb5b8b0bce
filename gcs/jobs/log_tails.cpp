#include "gcs/jobs/log_tails.h"

#include <algorithm>

namespace troupe::gcs {
namespace {

constexpr std::uint32_t kMaxTailAttempts = 50;

// Keeps the latest attempts, and of those the first ranks. Returns the number of bytes that remain.
std::size_t shorten(std::vector<LogTail>& tails, std::size_t limit) {
  std::size_t kept = 0;
  for (LogTail& tail : tails) {
    if (std::size_t remaining = limit - kept; tail.bytes.size() > remaining)
      tail.bytes = tail.bytes.substr(tail.bytes.size() - remaining);
    kept += tail.bytes.size();
  }
  return kept;
}

}  // namespace

void LogTails::Group::push(JobId job, std::size_t size) {
  jobs.emplace_back(job, size);
  bytes += size;
}

JobId LogTails::Group::pop() {
  auto [job, size] = jobs.front();
  jobs.pop_front();
  bytes -= size;
  return job;
}

void LogTails::append(const TaskKey& task, std::uint64_t size, const std::string& bytes) {
  if (size == 0 || bytes.size() > size) return;
  std::vector<LogTail>& tails = jobs_[task.job];
  std::erase_if(tails, [&](const LogTail& tail) { return tail.attempt + kMaxTailAttempts <= task.attempt; });
  auto tail = std::find_if(tails.begin(), tails.end(), [&](const LogTail& one) {
    return one.attempt < task.attempt || (one.attempt == task.attempt && one.rank >= task.rank);
  });
  if (tail == tails.end() || tail->attempt != task.attempt || tail->rank != task.rank)
    tail = tails.insert(tail, {task.attempt, task.rank, 0, {}});
  if (size <= tail->size) return;
  if (std::uint64_t added = size - tail->size; added <= bytes.size()) {
    tail->bytes.append(bytes, bytes.size() - added);
  } else {
    tail->bytes = bytes;
  }
  tail->size = size;
  shorten(tails, kPerJob);
}

std::vector<JobId> LogTails::finish(JobId job) {
  auto found = jobs_.find(job);
  if (found == jobs_.end()) return {};
  std::vector<JobId> shortened;
  auto cut = [&](JobId id, std::size_t limit) {
    std::vector<LogTail>& tails = jobs_.at(id);
    if (shorten(tails, kPerJob) > limit) shortened.push_back(id);
    return shorten(tails, limit);
  };
  recent_.push(job, shorten(found->second, kPerJob));
  while (recent_.bytes > kBudget) {
    JobId id = recent_.pop();
    old_.push(id, cut(id, kPerOldJob));
  }
  while (old_.bytes > kBudget) cut(old_.pop(), 0);
  return shortened;
}

bool LogTails::forget(JobId job) {
  for (Group* group : {&old_, &recent_})
    if (!group->jobs.empty() && group->jobs.front().first == job) group->pop();
  return jobs_.erase(job) != 0;
}

const std::vector<LogTail>* LogTails::find(JobId job) const {
  auto found = jobs_.find(job);
  return found == jobs_.end() ? nullptr : &found->second;
}

const LogTail* LogTails::find(JobId job, std::uint32_t attempt, std::uint32_t rank) const {
  const std::vector<LogTail>* tails = find(job);
  if (tails == nullptr) return nullptr;
  auto found = std::find_if(tails->begin(), tails->end(), [&](const LogTail& tail) {
    return tail.attempt == attempt && tail.rank == rank;
  });
  return found == tails->end() ? nullptr : &*found;
}

}  // namespace troupe::gcs
