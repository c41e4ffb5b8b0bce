// Selects batch jobs by the options of Slurm's commands, and describes them in Slurm's terms.
//
// Thread: the session's. Errors: InvalidOption and HeadFailed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/jobs/session.h"
#include "tools/troupe/slurm/command_line.h"

namespace troupe::tools::slurm_commands {

// Listings of all jobs omit those that have finished longer ago than this.
inline constexpr std::int64_t kMinJobAgeMs = 300'000;

struct SlurmState {
  std::string_view name, code;
};
SlurmState state_of(const jobs::BatchJob& job);

// A job must match one item of each list that is not empty.
struct JobQuery {
  std::vector<std::string> ids;  // "7", "7_3" or "7_[1-3,5]"
  std::vector<std::string> users, partitions, names, nodes;
  std::vector<std::string> states;  // Names or codes, in any case, or "all".
  bool only_unfinished = false;
  bool details = false;  // As for list_batch_jobs().
};
// Reads --user, --me, --partition, --name, --nodelist and --states.
JobQuery read_job_query(const CommandLine& line);

struct FoundJobs {
  std::vector<jobs::BatchJob> jobs;  // In the order of their IDs.
  std::vector<std::string> unknown_ids;
};
FoundJobs find_jobs(jobs::JobSession& session, const JobQuery& query);

// One line of a listing. It refers to a job, which must outlive it.
struct JobLine {
  const jobs::BatchJob* job = nullptr;
  std::int64_t now = 0;
  std::vector<std::uint32_t> indexes = {};  // Several, if it stands for the pending jobs of an array.
  bool is_batch_step = false;               // For sacct, it stands for the job's script.

  const JobSpec& spec() const { return *job->spec; }
  const JobAttempt* attempt() const;  // The latest, or null while the job is pending.

  std::string id() const;             // "7", "7_3" or "7_[4-9%2]"
  std::string array_indexes() const;  // "3" or "4-9%2", or empty.
  std::string user() const;
  std::string nodes() const;
  std::string reason() const;
  std::string dependencies() const;
  std::string command() const;  // The script or the program, without arguments.
  std::string workdir() const;
  std::string output_file(bool is_error) const;
  std::string exit_code() const;  // STATUS:SIGNAL
  std::uint32_t restarts() const;
  std::int64_t cpus() const;
  // These are milliseconds, and 0 if they are unknown.
  std::int64_t start() const;
  std::int64_t expected_end() const;
  std::int64_t elapsed() const;
};
std::vector<JobLine> make_lines(const std::vector<jobs::BatchJob>& jobs, bool merges_arrays);

std::string own_user();

}  // namespace troupe::tools::slurm_commands
