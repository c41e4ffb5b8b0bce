// A command's visit to the cluster's jobs. They need a cluster that stays.
//
// Owner: the command. Thread: main. Errors: Failed, and Failure of the runtime.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "actors/jobs/job_outputs.h"
#include "actors/jobs/job_table.h"
#include "tools/troupe/command.h"
#include "troupe/runtime.h"

namespace troupe::tools {

// "7" or "job:7".
std::uint64_t job_number(const std::string& word);

class JobVisit {
 public:
  explicit JobVisit(const std::optional<std::string>& head)
      : head_(head), runtime_(program_arguments().count, program_arguments().values, {}, options(head)) {}

  const std::optional<std::string>& head() const { return head_; }  // The value of --head.
  std::uint64_t number() const { return runtime_.job().value; }     // of this command's own job
  // Submits the job under this command's number. Returns the reason why it waits, or an empty string.
  std::string submit(const jobs::JobPlan& plan) const;
  std::map<std::uint64_t, jobs::JobState> jobs() const;
  jobs::JobState job(std::uint64_t number) const;
  jobs::JobOutput output(std::uint64_t number) const;  // its end, as the cluster keeps it
  // Until it has ended; also while the head begins anew. What a shell would call its exit status.
  int wait_for(std::uint64_t number) const;

 private:
  static RuntimeOptions options(const std::optional<std::string>& head);

  std::optional<std::string> head_;
  Runtime runtime_;
};

Run add_job_submit(CLI::App& app);
Run add_job_logs(CLI::App& app);

}  // namespace troupe::tools
