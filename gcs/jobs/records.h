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
#include "core/cluster/job_spec.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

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
  TaskUse use = {};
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
  JobState state = JobState::waiting;
  bool held = false;
  std::string note;  // How the job or its latest attempt ended, or who is stopping it.
  std::int32_t status = kNoStatus;
  std::uint32_t attempts = 0;  // The starts that count toward the retries.
  std::uint32_t starts = 0;
  Time submitted = 0, began = 0, ended = 0;
  Time ran = 0;                     // In the attempts that have ended.
  std::vector<JobAttempt> history;  // The latest attempt is last.
  std::uint32_t failures = 0;       // In a row.
  Time retry_at = 0;
  std::uint64_t finish_order = 0;
  bool overran = false;  // Its estimate was wrong, so it is not backfilled again.
  bool was_killed = false;

  // These describe the running attempt.
  std::vector<TaskPlace> places;
  std::uint16_t port = 0;
  bool backfilled = false;
  Time grace = 0;  // The grace period of an attempt that is being stopped.

  GangId gang;  // The reservation that it holds or waits for. It is not stored.

  bool is_running() const { return state == JobState::running || state == JobState::stopping; }
  bool is_finished() const { return state >= JobState::succeeded; }
  TaskKey key(std::uint32_t rank) const { return {id, starts, rank, history.back().started}; }
  // Returns whether an attempt before the latest may have run this rank.
  bool has_started_before(std::uint32_t rank) const {
    auto never_started = [&](const JobAttempt& attempt) { return attempt.never_started(rank); };
    return starts > history.size() || !std::all_of(history.begin(), history.end() - 1, never_started);
  }
};

// Why a job waits or how it has ended, for programs and for people.
struct JobReason {
  WaitReason wait = WaitReason::none;
  std::string text = {};
};

struct JobUsage {
  std::string user, queue;
  std::uint64_t attempts = 0;
  double cpu_seconds = 0, gpu_seconds = 0, cost = 0;
};

// A job must match every field that is set.
struct JobFilter {
  std::vector<JobId> ids = {};
  std::vector<JobState> states = {};
  std::string user = {}, queue = {}, name = {}, node = {}, words = {};
  std::optional<std::string> owner = {};  // Only the head sets it.
  JobId after_id = {};                    // Only batch jobs with greater IDs match.
  bool selects_nothing = false;           // Its IDs were all those of programs.
  bool with_ended_programs = false;       // They have the state `stopped`, as their exit status is unknown.
};

bool matches_filter(const BatchJob& job, const JobSpec& spec,
                    const JobFilter& filter);  // It ignores the IDs.

struct SpecUpdate {
  std::optional<Time> time_limit = {};
  std::optional<std::int32_t> priority = {};
  std::optional<std::string> queue = {};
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
