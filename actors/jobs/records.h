// A batch job as the head reports it. core/protocol/jobs.capnp describes the fields.
//
// Clients copy each response into these once, because every read of a message counts toward its traversal
// limit. All functions are pure, and any thread may call them.
#pragma once

#include <memory>

#include "core/cluster/job_spec.h"

namespace troupe::jobs {

using JobIds = std::vector<std::uint64_t>;

inline constexpr JobState kJobStates[] = {JobState::waiting,   JobState::running, JobState::stopping,
                                          JobState::succeeded, JobState::failed,  JobState::stopped};

struct BatchJob {
  std::uint64_t id = 0;
  std::uint64_t submission = 0;
  std::shared_ptr<const JobSpec> spec;  // It is never null, and the jobs of an array share it.
  std::int64_t array_index = -1;
  JobState state = JobState::waiting;
  bool held = false;
  WaitReason wait_reason = WaitReason::none;
  std::string reason;
  std::int32_t status = kNoStatus;
  std::uint32_t attempts = 0;
  std::uint32_t starts = 0;
  std::int64_t submitted_ms = 0;
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;
  std::int64_t run_ms = 0;
  std::vector<JobAttempt> history;
  bool is_program = false;  // Its spec has the resources that it holds now.
  // If the job stands for several of its array (JobFilter::folds_arrays), this has their number by state.
  std::vector<std::uint32_t> state_counts = {};

  bool has_finished() const { return state >= JobState::succeeded; }
  bool is_in_array() const { return submission != id; }
};

BatchJob read_batch_job(wire::BatchJob::Reader from, std::shared_ptr<const JobSpec> spec);

// Returns the names in their order, each only once.
std::vector<std::string> distinct_nodes(const std::vector<std::string>& nodes);
// Returns the distinct nodes of the latest attempt, or none while the job is waiting.
std::vector<std::string> current_nodes(const BatchJob& job);

}  // namespace troupe::jobs
