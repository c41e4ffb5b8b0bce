// The records of batch jobs. They mirror core/protocol/jobs.capnp, which describes the fields.
//
// These are plain data, which any thread may use.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.h"
#include "core/base/resources.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

enum class JobLaunch : std::uint8_t { once, node, gpu };
enum class BatchState : std::uint8_t { waiting, running, stopping, succeeded, failed, stopped };
enum class AttemptCause : std::uint8_t {
  none,
  exited,
  time_limit,
  out_of_memory,
  node_lost,
  stopped,
  not_started,
  killed,
  preempted,
  drained,
  overran
};
const char* to_string(BatchState state);

inline constexpr std::int32_t kNoStatus = -1;

struct JobSpec {
  std::string name, user;
  std::vector<std::string> command;
  std::string workdir;
  std::vector<std::string> environment;  // It is erased when the last job of the submission has finished.
  std::string tree, upload_name;
  Resources resources;  // Of each bundle.
  std::uint32_t nodes = 1;
  JobLaunch launch = JobLaunch::once;
  std::string queue = kDefaultQueue;
  std::int32_t priority = 0;
  Time estimate = 0, time_limit = 0, grace = 10'000;
  std::uint32_t retries = 0;
  bool preemptible = false;
  std::string output, error;
  std::vector<JobId> after;
  std::uint32_t array_limit = 0;
  bool interactive = false;
  TopologyRequest topology = {};
  std::string owner = {};

  // Returns how long an attempt is expected to run, or 0 if that is unknown.
  Time duration() const {
    return estimate > 0 && (time_limit == 0 || estimate < time_limit) ? estimate : time_limit;
  }
};

// A single job, or an array whose jobs have the IDs that follow its own.
struct Submission {
  JobId id;
  JobSpec spec;
  std::uint32_t array_size = 0;
};

struct TaskKey {
  JobId job;
  std::uint32_t attempt = 0, rank = 0;
  Time started = 0;
  auto operator<=>(const TaskKey&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

struct TaskStatus {
  TaskKey key;
  AttemptCause cause = AttemptCause::none;
  std::int32_t status = kNoStatus;
  std::string message = {}, last_lines = {};
  std::uint16_t port = 0;
  Time duration = 0;
  std::uint64_t log_size = 0;
  std::string log_tail = {};
};

struct Attempt {
  std::uint32_t number = 0;
  std::vector<std::string> nodes;
  std::uint32_t tasks = 1;
  Time started = 0, ended = 0;
  AttemptCause cause = AttemptCause::none;  // It is set as soon as the attempt begins to end.
  std::int32_t status = kNoStatus;
  std::string message, failed_node, last_lines;

  // The other ranks are sent only after rank 0 has started.
  bool never_started(std::uint32_t rank) const {
    return cause == AttemptCause::not_started &&
           (failed_node == nodes.front() || failed_node == nodes.at(rank));
  }
};

// The store has these numbers.
enum class TaskState : std::uint8_t {
  unsent,  // It waits for the port of rank 0.
  sent,
  started,
  succeeded,
  ended  // In any other way.
};

struct TaskPlace {
  NodeId node;
  TaskState state = TaskState::unsent;
  Time give_up_at = 0;  // It is set while the node is missing.

  bool is_over() const { return state >= TaskState::succeeded; }
};

struct BatchJob {
  JobId id, submission;
  std::int64_t array_index = -1;
  BatchState state = BatchState::waiting;
  bool held = false;
  std::string note;  // How the job or its latest attempt ended, or who is stopping it.
  std::int32_t status = kNoStatus;
  std::uint32_t attempts = 0;  // The starts that count toward the retries.
  std::uint32_t starts = 0;
  Time submitted = 0, began = 0, ended = 0;
  Time ran = 0;                  // In the attempts that have ended.
  std::vector<Attempt> history;  // The latest attempt is last.
  std::uint32_t failures = 0;    // In a row.
  Time retry_at = 0;
  std::uint64_t finish_order = 0;
  bool overran = false;  // Its estimate was wrong, so it is not backfilled again.
  bool was_killed = false;

  // These describe the running attempt.
  std::vector<TaskPlace> places;
  std::uint16_t port = 0;
  bool backfilled = false;
  Time grace = 0;  // Of an attempt that is being stopped.
  ActorId runner;  // If it is set, this actor of release ff7d47d runs the attempt instead of a node agent.
  std::uint32_t runner_incarnation = 0;

  GangId gang;  // The reservation that it holds or waits for. It is not stored.

  bool is_running() const { return state == BatchState::running || state == BatchState::stopping; }
  bool is_finished() const { return state >= BatchState::succeeded; }
  TaskKey key(std::uint32_t rank) const { return {id, starts, rank, history.back().started}; }
  // Returns whether an attempt before the latest may have run this rank.
  bool has_started_before(std::uint32_t rank) const {
    auto never_started = [&](const Attempt& attempt) { return attempt.never_started(rank); };
    return starts > history.size() || !std::all_of(history.begin(), history.end() - 1, never_started);
  }
};

struct JobUsage {
  std::string user, queue;
  std::uint64_t attempts = 0;
  double cpu_seconds = 0, gpu_seconds = 0;
};

// A job must match every field that is set.
struct JobFilter {
  std::vector<JobId> ids = {};
  std::vector<BatchState> states = {};
  std::string user = {}, queue = {}, name = {}, node = {}, words = {};
  std::optional<std::string> owner = {};  // Only the head sets it.
};

// Each attempt reserves a gang whose ID has the top bit set, which no process's gangs have.
inline constexpr int kAttemptBits = 20;
inline constexpr std::uint64_t kJobGangBit = std::uint64_t{1} << 63;

inline GangId gang_of_attempt(JobId job, std::uint32_t attempt) {
  return {kJobGangBit | job.value << kAttemptBits | (attempt & ((1U << kAttemptBits) - 1))};
}
// Returns no ID for the gang of a process.
inline JobId job_of_gang(GangId gang) {
  return {(gang.value & kJobGangBit) != 0 ? (gang.value & ~kJobGangBit) >> kAttemptBits : 0};
}

}  // namespace troupe::gcs
