// The state machine of batch jobs, from submission to their final state (docs/design/jobs.md).
//
// It is pure: the time is an argument, and everything that must happen elsewhere is an effect, which the
// owner takes and carries out in order. The control store owns it, and only the control thread uses it.
// Reports about tasks may be repeated or outdated. Pointers are valid until the next change.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "core/base/error.h"
#include "gcs/jobs/legacy_job.h"
#include "gcs/jobs/log_tails.h"
#include "gcs/jobs/records.h"

namespace troupe::gcs {

enum class JobRecordKind : std::uint8_t { submission, job, output, usage };

// Writes the record, or erases it if the table no longer has it.
struct SaveJobRecord {
  JobRecordKind kind;
  std::uint64_t id;
};
// The owner answers with placed(), unless the gang is released first.
struct ReserveGang {
  GangId gang;
};
struct ReleaseGang {
  GangId gang;
  Time ended = 0;  // Of the attempt that has held it, or 0.
};
struct RunTask {
  NodeId node;
  TaskKey task;
};
struct StopTask {
  NodeId node;
  TaskKey task;
  Time grace = 0;
};
struct LimitTask {  // Gives a task the current time limit of its job.
  NodeId node;
  TaskKey task;
};
struct DropUpload {
  std::string name;
  std::string owner;
};
// A job has finished, or an attempt has ended and another will follow.
struct JobUpdate {
  JobId job;
  bool restarts = false, failed = false;
  std::string cause, node;
  bool is_unknown = false;  // Instead, a node has a task of which the head has no record.
};
using JobEffect = std::variant<SaveJobRecord, ReserveGang, ReleaseGang, RunTask, StopTask, LimitTask,
                               DropUpload, JobUpdate>;

struct StoredJobs {
  std::vector<Submission> submissions;
  std::vector<BatchJob> jobs;
  std::vector<std::pair<JobId, std::vector<LogTail>>> outputs;
  std::vector<std::pair<std::uint64_t, JobUsage>> usage;
};

class JobTable {
 public:
  struct Options {
    std::size_t max_finished = 100'000, max_unfinished = 200'000;
    Time node_timeout = 300'000;  // How long a job waits for its node's agent to come back.
    Time first_backoff = 1'000, max_backoff = 300'000;
  };
  struct PlacedOn {
    NodeId id;
    std::string name;
  };

  explicit JobTable(Options options) : options_(options) {}

  // job_table.cpp has the life of jobs that are not running.
  // Precedes all other changes. Missing nodes get at least until `reconnect_by`.
  void restore(StoredJobs stored, Time reconnect_by, Time now);
  // Fails if a dependency is unknown, or if `count` more jobs are too many.
  Result<void> check_capacity(const JobSpec& spec, std::size_t count) const;
  // Makes a singleton depend on its user's unfinished jobs with its name. Fails if they are too many.
  Result<void> follow_namesakes(JobSpec& spec) const;
  // An array uses the IDs from `id` to `id` plus its size.
  void submit(JobId id, JobSpec spec, const std::vector<std::uint32_t>& array_indexes, bool held, Time now);
  void import(std::vector<LegacyJob> jobs, Time now);
  // These return whether the job was in a state that allows the change.
  bool stop(JobId id, const std::string& user, Time now, Time max_grace = INT64_MAX);
  bool requeue(JobId id, const std::string& user, Time now);
  bool kill(JobId id, const std::string& reason, Time now);
  bool set_held(JobId id, bool held, Time now);
  // The task has ended, but its result is lost. The job is held, so that its owner decides whether to repeat
  // it.
  void lose_outcome(const TaskKey& task, Time now);
  void hold_back(JobId id, const std::string& why,
                 Time now);                     // Holds a waiting job on the head's own account.
  void update(JobId submission, JobSpec spec);  // The owner brings the gangs of its jobs up to date.
  void clear();                                 // Forgets every job.
  // The nodes that are lost from now on are not at fault, so their jobs are not requeued.
  void end_cluster() { is_cluster_ending_ = true; }
  void tick(Time now);
  std::optional<Time> wake_at() const;

  // attempts.cpp has the life of running attempts.
  void placed(JobId id, const std::vector<PlacedOn>& nodes, bool backfilled, Time now);
  // Fails a job that was just placed, and cannot run there.
  void refuse_placement(JobId id, const std::string& message, Time now);
  void report(const TaskStatus& status, Time now);
  // Stops the tasks. The first cause of an attempt stays, and the shortest grace period applies.
  void end_attempt(JobId id, AttemptCause cause, const std::string& message, Time grace, Time now);
  // The node of this bundle has left the cluster. Unless `is_final`, its agent may come back with the task.
  void node_lost(JobId id, std::uint32_t bundle, const std::string& reason, bool is_final, Time now);
  // An agent has joined with this task, for which expects() holds.
  void task_found(const TaskKey& task, const PlacedOn& node);
  // The agent that should have the task is still the same process, and never received it.
  void task_undelivered(const TaskKey& task, Time now);

  // job_queries.cpp
  const BatchJob* job(JobId id) const;
  const Submission* submission(JobId id) const;
  const JobSpec& spec(const BatchJob& job) const { return submissions_.at(job.submission).record.spec; }
  bool knows(JobId id) const { return jobs_.contains(id) || submissions_.contains(id); }
  bool is_finished(JobId id) const;  // It is true for an unknown ID.
  std::size_t count_unfinished(JobId submission) const { return submissions_.at(submission).unfinished; }
  bool expects(const TaskKey& task) const;
  // Returns the jobs in the order of their IDs. Fails with not_found if the filter has an unknown ID.
  Result<std::vector<const BatchJob*>> select(const JobFilter& filter) const;
  // Returns why a job that has no gang is waiting, or which node a running job is missing.
  JobReason obstacle(const BatchJob& job, Time now) const;
  const std::map<JobId, BatchJob>& jobs() const { return jobs_; }
  const std::set<JobId>& running() const { return running_; }
  const std::deque<JobId>& finished() const { return finished_; }
  // The totals of releases before 0.4. UsageLedger has all later usage.
  const std::map<std::uint64_t, JobUsage>& undated_usage() const { return usage_; }
  const LogTails& tails() const { return tails_; }
  const Options& options() const { return options_; }
  std::string check() const;  // Returns the invariant that is broken, or an empty string.

  bool has_effects() const { return !effects_.empty(); }
  std::vector<JobEffect> take_effects() { return std::exchange(effects_, {}); }

 private:
  struct Group {
    Submission record;
    std::uint32_t kept = 0, unfinished = 0;
    std::uint32_t admitted = 0;  // The jobs that hold a gang or wait for one.
    std::set<JobId> ready;       // These wait only for the dependencies or the array's limit.
    std::set<JobId> dependencies;
    bool has_failure = false;
  };

  Group& add(BatchJob job);
  void activate(const std::vector<JobId>& groups, Time now);
  void make_ready(BatchJob& job, Time now);
  void admit(Group& group);
  void withdraw(BatchJob& job);
  bool cancel(JobId id, const std::string& note, bool kills, Time max_grace, Time now);
  void finish(BatchJob& job, JobState state, std::string note, Time now);
  void resolve_dependencies(Time now);
  static bool accepts_end(const JobSpec& spec, JobId dependency, bool has_succeeded);
  void forget_oldest();
  std::optional<bool> has_succeeded(JobId id) const;
  void save(JobRecordKind kind, JobId id) { effects_.emplace_back(SaveJobRecord{kind, id.value}); }

  void begin_attempt(BatchJob& job, const std::vector<PlacedOn>& nodes, Time now);
  void send(BatchJob& job, std::uint32_t rank);
  void stop_tasks(BatchJob& job, Time grace, Time now);
  void give_up_on(BatchJob& job, std::uint32_t rank, const std::string& message, Time now);
  void wait_for_node(BatchJob& job, TaskPlace& place, Time until);
  void conclude_if_over(BatchJob& job, Time ended, Time now);
  void retry_or_finish(BatchJob& job, Time now);
  void add_undated_usage(const JobSpec& spec, Time duration);

  Options options_;
  bool is_cluster_ending_ = false;
  std::map<JobId, Group> submissions_;
  std::map<JobId, BatchJob> jobs_;
  std::set<JobId> running_;
  std::deque<JobId> finished_;  // In the order in which they finished.
  std::uint64_t last_finish_order_ = 0;
  std::multimap<JobId, JobId> dependents_;  // From a job or array to the submissions that wait for it.
  std::deque<JobId> unresolved_;            // These have finished, and their dependents do not know yet.
  std::set<std::pair<Time, JobId>> wakes_;  // An entry may be outdated.
  LogTails tails_;
  std::map<std::uint64_t, JobUsage> usage_;
  std::vector<JobEffect> effects_;
};

}  // namespace troupe::gcs
