#include "actors/jobs/records.h"

#include <set>
#include <utility>

namespace troupe::jobs {

BatchJob read_batch_job(wire::BatchJob::Reader from, std::shared_ptr<const JobSpec> spec) {
  BatchJob out{.id = from.getJob(),
               .submission = from.getSubmission(),
               .spec = std::move(spec),
               .array_index = from.getArrayIndex(),
               .state = static_cast<JobState>(from.getState()),
               .held = from.getHeld(),
               .wait_reason = static_cast<WaitReason>(from.getWaitReason()),
               .reason = from.getReason().cStr(),
               .status = from.getStatus(),
               .attempts = from.getAttempts(),
               .starts = from.getStarts(),
               .submitted_ms = from.getSubmittedUnixMs(),
               .began_ms = from.getBeganUnixMs(),
               .ended_ms = from.getEndedUnixMs(),
               .run_ms = from.getRunMs()};
  for (auto attempt : from.getHistory()) out.history.push_back(read_attempt(attempt));
  return out;
}

std::vector<std::string> distinct_nodes(const std::vector<std::string>& nodes) {
  std::set<std::string_view> seen;
  std::vector<std::string> out;
  for (const std::string& node : nodes)
    if (seen.insert(node).second) out.push_back(node);
  return out;
}

std::vector<std::string> current_nodes(const BatchJob& job) {
  if (job.state == JobState::waiting || job.history.empty()) return {};
  return distinct_nodes(job.history.back().nodes);
}

}  // namespace troupe::jobs
