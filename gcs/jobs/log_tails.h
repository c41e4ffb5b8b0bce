// The ends of the jobs' logs, which remain readable when their nodes are gone.
//
// It is pure. The job table owns it, and only the control thread uses it.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "gcs/jobs/records.h"

namespace troupe::gcs {

struct LogTail {
  std::uint32_t attempt = 0, rank = 0;
  std::uint64_t size = 0;  // The size of the whole log.
  std::string bytes;       // They end at `size`.
};

class LogTails {
 public:
  static constexpr std::size_t kPerJob = std::size_t{64} << 10;
  static constexpr std::size_t kPerOldJob = std::size_t{2} << 10;
  // The budget of the recently finished jobs, and again of the older ones.
  static constexpr std::size_t kBudget = std::size_t{8} << 20;

  // `bytes` end at position `size` of the task's log. They may overlap what is known, or leave a gap.
  void append(const TaskKey& task, std::uint64_t size, const std::string& bytes);
  // Counts a finished job toward the budget. Returns the older jobs whose tails this has shortened.
  std::vector<JobId> finish(JobId job);
  void restore(JobId job, std::vector<LogTail> tails) { jobs_[job] = std::move(tails); }
  // Jobs are forgotten in the order in which they finished. Returns whether this one had output.
  bool forget(JobId job);

  const std::vector<LogTail>* find(JobId job) const;
  const LogTail* find(JobId job, std::uint32_t attempt, std::uint32_t rank) const;

 private:
  struct Group {
    std::deque<std::pair<JobId, std::size_t>> jobs;  // With their bytes.
    std::size_t bytes = 0;

    void push(JobId job, std::size_t size);
    JobId pop();
  };

  std::map<JobId, std::vector<LogTail>> jobs_;
  Group recent_, old_;
};

}  // namespace troupe::gcs
