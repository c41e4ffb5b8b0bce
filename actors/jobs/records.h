// Batch jobs as plain values, and their conversion from and to core/protocol/jobs.capnp, which describes the
// fields.
//
// Commands copy each response into these once, because every read of a message counts toward its traversal
// limit. All functions are pure, and any thread may call them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/resources.h"
#include "core/cluster/topology_request.h"
#include "core/protocol/jobs.capnp.h"

namespace troupe::tools {

using JobState = wire::BatchState;
using JobIds = std::vector<std::uint64_t>;

inline constexpr JobState kJobStates[] = {JobState::WAITING,   JobState::RUNNING, JobState::STOPPING,
                                          JobState::SUCCEEDED, JobState::FAILED,  JobState::STOPPED};

struct JobSpec {
  std::string name;
  std::string user;
  std::vector<std::string> command;
  std::string workdir;
  std::vector<std::string> environment;
  std::string tree;
  std::string upload_name;
  Resources resources;  // Of each bundle.
  std::uint32_t nodes = 1;
  wire::JobLaunch launch = wire::JobLaunch::ONCE;
  std::string queue;
  std::int32_t priority = 0;
  std::int64_t estimate_ms = 0;
  std::int64_t time_limit_ms = 0;
  std::int64_t grace_ms = 10'000;
  std::uint32_t retries = 0;
  bool preemptible = false;
  std::string output;
  std::string error;
  JobIds after;
  std::uint32_t array_limit = 0;
  bool interactive = false;
  TopologyRequest topology = {};

  double total(const std::string& resource) const { return resources.amount(resource) * nodes; }
};

struct JobAttempt {
  std::uint32_t number = 0;
  std::vector<std::string> nodes;
  std::uint32_t tasks = 0;
  std::int64_t started_ms = 0;
  std::int64_t ended_ms = 0;
  wire::AttemptCause cause = wire::AttemptCause::NONE;
  std::int32_t status = -1;
  std::string message;
  std::string failed_node;
  std::string last_lines;
};

struct BatchJob {
  std::uint64_t id = 0;
  std::uint64_t submission = 0;
  std::shared_ptr<const JobSpec> spec;  // It is never null, and the jobs of an array share it.
  std::int64_t array_index = -1;
  JobState state = JobState::WAITING;
  bool held = false;
  std::string reason;
  std::int32_t status = -1;
  std::uint32_t attempts = 0;
  std::uint32_t starts = 0;
  std::int64_t submitted_ms = 0;
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;
  std::int64_t run_ms = 0;
  std::vector<JobAttempt> history;

  bool has_finished() const { return state >= JobState::SUCCEEDED; }
  bool is_in_array() const { return submission != id; }
};

JobSpec read_job_spec(wire::JobSpec::Reader from);
void write_job_spec(wire::JobSpec::Builder to, const JobSpec& from);
BatchJob read_batch_job(wire::BatchJob::Reader from, std::shared_ptr<const JobSpec> spec);

// Restricts the job to nodes that have the label.
void require_label(JobSpec& spec, const std::string& label);

inline std::string bytes_of(capnp::Data::Reader data) { return {data.asChars().begin(), data.size()}; }
inline capnp::Data::Reader data_of(const std::string& bytes) {
  return {reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()};
}

}  // namespace troupe::tools
