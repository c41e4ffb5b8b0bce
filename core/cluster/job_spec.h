// The description of a batch job and of its attempts, for the head and for clients. core/protocol/jobs.capnp
// describes the fields.
//
// These are plain values, which any thread may use. Durations are milliseconds, and times are Unix
// milliseconds.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/ids.h"
#include "core/base/resources.h"
#include "core/cluster/job_states.h"
#include "core/cluster/job_use.h"
#include "core/cluster/topology_request.h"
#include "core/protocol/jobs.capnp.h"

namespace troupe {

inline constexpr std::int32_t kNoStatus = -1;
// Added to a signal's number, it selects the steps of a Slurm script instead of the script.
inline constexpr int kSignalForSteps = 256;

struct JobSpec {
  std::string name, user;
  std::vector<std::string> command;
  std::string workdir;
  std::vector<std::string> environment;  // The head erases it when the submission's last job has finished.
  std::string tree, upload_name;
  Resources resources;  // For each bundle.
  std::uint32_t nodes = 1;
  JobLaunch launch = JobLaunch::once;
  std::string queue;  // If it is empty, the head chooses.
  std::int32_t priority = 0;
  std::int64_t estimate = 0, time_limit = 0, grace = 10'000;
  std::uint32_t retries = 0;
  bool preemptible = false;
  std::string output, error;
  std::vector<JobId> after;
  std::uint32_t array_limit = 0;
  bool interactive = false;
  TopologyRequest topology = {};
  std::string owner = {};
  std::vector<JobId> after_any = {}, after_failure = {};
  std::int64_t begin = 0;
  std::vector<std::string> excluded_nodes = {};
  bool is_slurm_script = false;
  std::string requirements = {}, image = {};
  bool no_requeue = false;
  std::vector<std::string> allowed_nodes = {};  // If it is empty, all nodes are allowed.
  bool takes_whole_nodes = false;               // It avoids the nodes that have more CPUs than a bundle.
  std::string comment = {};
  bool is_singleton = false;
  std::string script_path = {};

  double total(const std::string& resource) const { return resources.amount(resource) * nodes; }
  // Returns how long an attempt is expected to run, or 0 if that is unknown.
  std::int64_t duration() const {
    return estimate > 0 && (time_limit == 0 || estimate < time_limit) ? estimate : time_limit;
  }
};

struct JobAttempt {
  std::uint32_t number = 0;
  std::vector<std::string> nodes;
  std::uint32_t tasks = 1;
  std::int64_t started = 0, ended = 0;
  AttemptCause cause = AttemptCause::none;  // The head sets it as soon as the attempt begins to end.
  std::int32_t status = kNoStatus;
  std::string message, failed_node, last_lines;
  AttemptUse use = {};

  // The other ranks are sent only after rank 0 has started.
  bool never_started(std::uint32_t rank) const {
    return cause == AttemptCause::not_started &&
           (failed_node == nodes.front() || failed_node == nodes.at(rank));
  }
};

// The readers keep enumerators that this release does not know.
JobSpec read_job_spec(wire::JobSpec::Reader from);
void write_job_spec(wire::JobSpec::Builder to, const JobSpec& from);
JobAttempt read_attempt(wire::Attempt::Reader from);
void write_attempt(wire::Attempt::Builder to, const JobAttempt& from, bool has_use);

inline std::string bytes_of(capnp::Data::Reader data) { return {data.asChars().begin(), data.size()}; }
inline capnp::Data::Reader data_of(std::string_view bytes) {
  return {reinterpret_cast<const capnp::byte*>(bytes.data()), bytes.size()};
}

}  // namespace troupe
