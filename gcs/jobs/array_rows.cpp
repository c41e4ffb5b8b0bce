#include "gcs/jobs/array_rows.h"

namespace troupe::gcs {

std::map<JobId, StateCounts> fold_arrays(std::vector<const BatchJob*>& jobs, JobId after_id) {
  auto weight = [](const BatchJob* job) {
    return std::pair(job->state == JobState::waiting, job->state == JobState::failed);
  };
  std::map<JobId, StateCounts> arrays;
  std::vector<const BatchJob*> rows;
  for (const BatchJob* job : jobs) {
    if (job->submission <= after_id) continue;
    if (rows.empty() || rows.back()->submission != job->submission) rows.push_back(job);
    if (weight(job) > weight(rows.back())) rows.back() = job;
    if (job->submission != job->id) ++arrays[job->submission][static_cast<std::size_t>(job->state)];
  }
  jobs = std::move(rows);
  return arrays;
}

}  // namespace troupe::gcs
