// Calls to the head that find and change batch jobs.
//
// Thread: the client's. Errors: HeadFailed, NotFound for a job that does not exist, and InvalidOption for
// an invalid name.
#pragma once

#include <chrono>
#include <functional>
#include <optional>

#include "actors/jobs/errors.h"
#include "actors/jobs/records.h"
#include "core/config/head_client.h"

namespace troupe::jobs {

// A job must match every field that is not empty.
struct JobFilter {
  JobIds ids;
  std::vector<JobState> states;
  std::string user;
  std::string queue;
  std::string name;
  std::string node;
  std::string words;
  bool with_programs = false;        // Lists also have the programs that reserve resources, such as sweeps.
  bool with_ended_programs = false;  // They have the state `stopped`, as their exit status is unknown.
  bool folds_arrays = false;         // Lists have one job for each array.
  // Lists have the jobs that waited or ran in this period. list_job_page() leaves that to the head, which
  // ignores it for programs.
  std::int64_t since_ms = 0, until_ms = INT64_MAX;
};

struct JobUpdate {
  std::optional<std::int64_t> time_limit_ms;
  std::optional<std::int32_t> priority;
  std::string queue;
};

struct StoppedWork {
  JobIds jobs, programs;
};

struct JobRange {
  std::uint32_t skip = 0;
  std::uint32_t limit = 1;
  bool newest_first = false;
  bool details = false;
  std::uint64_t after_id = 0;
};

struct JobPage {
  std::vector<BatchJob> jobs;
  std::size_t total = 0;
  std::vector<BatchJob> programs = {};  // Only the first page has them.
};

// "7", "job:7", or "7_3" for the job with index 3 in array 7.
struct JobName {
  std::uint64_t id = 0;
  std::optional<std::uint32_t> index;
};

inline wire::JobsAdmin::Client jobs_admin(HeadClient& client) {
  return client.admin().castAs<wire::JobsAdmin>();
}

std::optional<JobName> try_parse_job_name(std::string_view word);
// `field` is for the error message.
std::vector<JobName> parse_job_names(const std::vector<std::string>& words, const char* field = "JOB");
// Returns one ID for each name. An array keeps its own ID.
JobIds resolve_jobs(HeadClient& client, const std::vector<JobName>& names);
std::uint64_t resolve_job(HeadClient& client, const JobName& name);

JobPage list_job_page(HeadClient& client, const JobFilter& filter, const JobRange& range);
// Returns all matches in the order of their IDs. Without `details`, each has only its latest attempt.
std::vector<BatchJob> list_batch_jobs(HeadClient& client, const JobFilter& filter, bool details = false);
// The same, but it holds only one page of jobs at a time.
void for_each_job(HeadClient& client, const JobFilter& filter, bool details,
                  const std::function<void(BatchJob&)>& visit);
// Returns the job with all its attempts. Fails if the ID is that of an array.
BatchJob get_batch_job(HeadClient& client, std::uint64_t id);

std::size_t count_jobs(HeadClient& client, const JobFilter& filter);
std::size_t count_waiting_jobs(HeadClient& client);
bool is_batch_job(HeadClient& client, std::uint64_t id);  // It is true for an array too.

// The batch job, or the worker of the trial, that can do nothing until the awaited jobs have finished.
struct BlockedWork {
  std::uint64_t job = 0, worker = 0;
};
// Returns whether all have finished. The timeout must be well below that of HeadClient::wait. If the blocked
// work is in a deadlock, `warning` gets its description.
bool await_jobs(HeadClient& client, const JobIds& ids, std::chrono::milliseconds timeout,
                BlockedWork blocked = {}, std::string* warning = nullptr);

// Each returns the jobs that it has changed.
JobIds stop_jobs(HeadClient& client, const JobFilter& filter);
JobIds hold_jobs(HeadClient& client, const JobFilter& filter);
JobIds release_jobs(HeadClient& client, const JobFilter& filter);
JobIds requeue_jobs(HeadClient& client, const JobFilter& filter);
JobIds signal_jobs(HeadClient& client, const JobFilter& filter, int signal);
JobIds update_jobs(HeadClient& client, const JobFilter& filter, const JobUpdate& update);
// Also stops the programs that reserve resources.
StoppedWork stop_work(HeadClient& client, const JobFilter& filter,
                      std::optional<std::chrono::milliseconds> max_grace);

}  // namespace troupe::jobs
