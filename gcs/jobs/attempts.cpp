// The life cycle of a batch job's running attempt: its tasks, its nodes, and the effects of its end.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/backoff.h"
#include "gcs/jobs/job_table.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxHistory = 50;
constexpr std::size_t kMaxLastLinesBytes = 8192;
constexpr std::ptrdiff_t kMaxExcusedLosses = 5;
constexpr Time kReportDelay = 2'000;  // After the grace period, a node needs time to report the end.
constexpr Time kSteadyRun = 600'000;  // The failure of an attempt that ran this long resets the backoff.

// Returns whether the job was not at fault, and so keeps its retries.
bool is_eviction(AttemptCause cause) {
  return cause == AttemptCause::preempted || cause == AttemptCause::drained ||
         cause == AttemptCause::overran || cause == AttemptCause::not_started ||
         cause == AttemptCause::requeued;
}

// The loss of a node uses no retry, unless so many were lost that the job may be their cause.
bool is_excused_loss(const BatchJob& job) {
  return job.history.back().cause == AttemptCause::node_lost &&
         std::ranges::count(job.history, AttemptCause::node_lost, &JobAttempt::cause) <= kMaxExcusedLosses;
}

std::string describe_attempt_end(const JobAttempt& attempt) {
  bool names_node =
      attempt.tasks > 1 && !attempt.failed_node.empty() && attempt.cause != AttemptCause::node_lost;
  return names_node ? fmt::format("{} on node {}", attempt.message, attempt.failed_node) : attempt.message;
}

}  // namespace

void JobTable::begin_attempt(BatchJob& job, const std::vector<PlacedOn>& nodes, Time now) {
  if (job.history.size() >= kMaxHistory) job.history.erase(job.history.begin());
  JobAttempt& attempt = job.history.emplace_back();
  attempt.number = ++job.starts;
  attempt.started = now;
  attempt.tasks = spec(job).launch == JobLaunch::once ? 1 : static_cast<std::uint32_t>(nodes.size());
  for (const PlacedOn& node : nodes) attempt.nodes.push_back(node.name);
  for (std::uint32_t rank = 0; rank < attempt.tasks; ++rank) job.places.push_back({nodes[rank].id});
  ++job.attempts;
  job.state = JobState::running;
  job.note.clear();
  job.port = 0;
  if (job.began == 0) job.began = now;
  running_.insert(job.id);
  save(JobRecordKind::job, job.id);
}

void JobTable::placed(JobId id, const std::vector<PlacedOn>& nodes, bool backfilled, Time now) {
  BatchJob& job = jobs_.at(id);
  begin_attempt(job, nodes, now);
  job.backfilled = backfilled;
  send(job, 0);
}

void JobTable::refuse_placement(JobId id, const std::string& message, Time now) {
  finish(jobs_.at(id), JobState::failed, message, now);
  resolve_dependencies(now);
}

void JobTable::send(BatchJob& job, std::uint32_t rank) {
  job.places[rank].state = TaskState::sent;
  effects_.emplace_back(RunTask{job.places[rank].node, job.key(rank)});
}

void JobTable::report(const TaskStatus& status, Time now) {
  if (!expects(status.key)) return;
  BatchJob& job = jobs_.at(status.key.job);
  JobAttempt& attempt = job.history.back();
  TaskPlace& place = job.places[status.key.rank];
  tails_.append(status.key, status.log_size, status.log_tail);
  bool has_ended = status.cause != AttemptCause::none;
  if (attempt.use.add(status.key.rank, status.use, has_ended)) save(JobRecordKind::job, job.id);
  bool has_succeeded = status.cause == AttemptCause::exited && status.status == 0;
  if (has_ended || place.state != TaskState::started) save(JobRecordKind::job, job.id);
  place.state = !has_ended ? TaskState::started : has_succeeded ? TaskState::succeeded : TaskState::ended;
  if (status.key.rank == 0 && job.port == 0 && (!has_ended || has_succeeded)) {
    job.port = status.port;
    for (std::uint32_t rank = 1; rank < job.places.size(); ++rank)
      if (job.places[rank].state == TaskState::unsent) send(job, rank);
  }
  if (!has_ended) return;
  if (status.cause == AttemptCause::node_lost && attempt.cause == AttemptCause::exited) {
    give_up_on(job, status.key.rank, status.message, now);
    return resolve_dependencies(now);
  }
  const std::string& node = attempt.nodes[status.key.rank];
  if (!has_succeeded && attempt.cause == AttemptCause::none) {
    attempt.cause = status.cause;
    attempt.message = status.cause == AttemptCause::node_lost
                          ? fmt::format("node {} was lost: {}", node, status.message)
                          : status.message;
    if (status.cause == AttemptCause::not_started)
      attempt.message = fmt::format("node {} did not start the command{}{}", node,
                                    status.message.empty() ? "" : ": ", status.message);
    attempt.failed_node = node;
    attempt.last_lines = status.last_lines;
    if (status.cause != AttemptCause::node_lost) attempt.status = status.status;
    stop_tasks(job, spec(job).grace, now);
  } else if (!has_succeeded && attempt.failed_node.empty() && attempt.status == kNoStatus) {
    attempt.status = status.status;
    if (attempt.message.empty()) attempt.message = status.message;
  } else if (!has_succeeded && status.cause == AttemptCause::exited && !attempt.failed_node.empty() &&
             attempt.last_lines.size() < kMaxLastLinesBytes) {
    // A node reports only after all its processes have exited, so this failure may have been the first.
    if (!attempt.last_lines.empty() && attempt.last_lines.back() != '\n') attempt.last_lines += '\n';
    attempt.last_lines += fmt::format("Node {} also failed before it was asked to stop: {}\n{}", node,
                                      status.message, status.last_lines);
  }
  if (has_succeeded && spec(job).is_slurm_script && attempt.cause == AttemptCause::none) {
    // The other tasks only hold their nodes for the script's steps.
    attempt.cause = AttemptCause::exited;
    attempt.status = 0;
    attempt.message = status.message;
    stop_tasks(job, spec(job).grace, now);
  }
  // The report comes late if the head or the agent was away.
  bool knows_end = attempt.tasks == 1 && status.duration > 0;
  conclude_if_over(job, knows_end ? std::min(now, attempt.started + status.duration) : now, now);
  resolve_dependencies(now);
}

void JobTable::end_attempt(JobId id, AttemptCause cause, const std::string& message, Time grace, Time now) {
  BatchJob& job = jobs_.at(id);
  if (!job.is_running()) return;
  JobAttempt& attempt = job.history.back();
  if (attempt.cause == AttemptCause::none) {
    attempt.cause = cause;
    attempt.message = message;
  } else {
    grace = std::min(grace, job.grace);
  }
  stop_tasks(job, grace, now);
  conclude_if_over(job, now, now);
  resolve_dependencies(now);
}

void JobTable::stop_tasks(BatchJob& job, Time grace, Time now) {
  job.grace = grace;
  save(JobRecordKind::job, job.id);
  for (std::uint32_t rank = 0; rank < job.places.size(); ++rank) {
    TaskPlace& place = job.places[rank];
    if (place.state == TaskState::unsent) place.state = TaskState::ended;
    if (place.is_over()) continue;
    effects_.emplace_back(StopTask{place.node, job.key(rank), grace});
    if (place.give_up_at != 0)
      wait_for_node(job, place, std::min(place.give_up_at, now + grace + kReportDelay));
  }
}

void JobTable::wait_for_node(BatchJob& job, TaskPlace& place, Time until) {
  place.give_up_at = until;
  wakes_.emplace(until, job.id);
}

void JobTable::node_lost(JobId id, std::uint32_t bundle, const std::string& reason, bool is_final, Time now) {
  BatchJob& job = jobs_.at(id);
  if (!job.is_running()) return;
  JobAttempt& attempt = job.history.back();
  if (bundle >= job.places.size()) {
    // Only actors ran there, and they are gone. On the command's own node, the bundle returns with the task.
    if (attempt.cause != AttemptCause::none || attempt.nodes[bundle] == attempt.nodes.front()) return;
    attempt.failed_node = attempt.nodes[bundle];
    return end_attempt(id, AttemptCause::node_lost,
                       fmt::format("node {} was lost: {}", attempt.failed_node, reason), spec(job).grace,
                       now);
  }
  TaskPlace& place = job.places[bundle];
  if (place.is_over()) return;
  if (is_final) {
    // If the machine still runs, the command is only now beginning its grace period.
    if (attempt.cause == AttemptCause::none && place.state != TaskState::unsent)
      job.retry_at = now + std::min(spec(job).grace + kReportDelay, options_.max_backoff);
    give_up_on(job, bundle, reason, now);
    return resolve_dependencies(now);
  }
  if (place.give_up_at != 0) return;
  // After the timeout, a supervisor without an agent stops the command by itself.
  Time wait = attempt.cause == AttemptCause::none ? options_.node_timeout + spec(job).grace : job.grace;
  wait_for_node(job, place, now + wait + kReportDelay);
  save(JobRecordKind::job, id);
}

void JobTable::lose_outcome(const TaskKey& task, Time now) {
  BatchJob& job = jobs_.at(task.job);
  JobAttempt& attempt = job.history.back();
  if (attempt.cause == AttemptCause::none && !spec(job).interactive) {
    job.held = true;
    attempt.cause = AttemptCause::requeued;
    attempt.message = fmt::format(
        "it ended on node {} after the head's state was saved, so its result is unknown; release the job to "
        "run it again, or stop it",
        attempt.nodes[task.rank]);
  }
  report({task, AttemptCause::node_lost, kNoStatus, "it came back without the job's processes"}, now);
  if (job.is_running()) stop_tasks(job, spec(job).grace, now);
}

void JobTable::give_up_on(BatchJob& job, std::uint32_t rank, const std::string& message, Time now) {
  JobAttempt& attempt = job.history.back();
  job.places[rank].state = TaskState::ended;
  // The processes on the other nodes usually fail as soon as they lose this one.
  if (attempt.cause == AttemptCause::none || attempt.cause == AttemptCause::exited) {
    std::string loss = fmt::format("node {} was lost: {}", attempt.nodes[rank], message);
    if (attempt.cause == AttemptCause::exited) loss += "; the command " + describe_attempt_end(attempt);
    attempt.cause = AttemptCause::node_lost;
    attempt.message = std::move(loss);
    attempt.failed_node = attempt.nodes[rank];
    attempt.status = kNoStatus;
    attempt.last_lines.clear();
    stop_tasks(job, spec(job).grace, now);
  } else if (job.state == JobState::stopping && attempt.message.empty()) {
    attempt.message =
        fmt::format("may still be running on node {}, which is unreachable", attempt.nodes[rank]);
  }
  save(JobRecordKind::job, job.id);
  conclude_if_over(job, now, now);
}

void JobTable::task_found(const TaskKey& task, const PlacedOn& node) {
  BatchJob& job = jobs_.at(task.job);
  JobAttempt& attempt = job.history.back();
  job.places[task.rank] = {node.id, TaskState::started, 0};
  const std::string old_name = std::exchange(attempt.nodes[task.rank], node.name);
  std::replace(attempt.nodes.begin() + attempt.tasks, attempt.nodes.end(), old_name, node.name);
  save(JobRecordKind::job, job.id);
  if (attempt.cause != AttemptCause::none) effects_.emplace_back(StopTask{node.id, task, job.grace});
  effects_.emplace_back(LimitTask{node.id, task});  // It may have missed an update.
}

void JobTable::task_undelivered(const TaskKey& task, Time now) {
  BatchJob& job = jobs_.at(task.job);
  if (job.history.back().cause == AttemptCause::none) return send(job, task.rank);
  report({task, AttemptCause::not_started}, now);
}

void JobTable::conclude_if_over(BatchJob& job, Time ended, Time now) {
  if (!std::all_of(job.places.begin(), job.places.end(),
                   [](const TaskPlace& place) { return place.is_over(); }))
    return;
  JobAttempt& attempt = job.history.back();
  // The command may have finished just before it was asked to stop. One that has requeued itself and then
  // exits with status 0 expects another attempt.
  if (attempt.cause != AttemptCause::requeued &&
      std::all_of(job.places.begin(), job.places.end(),
                  [](const TaskPlace& place) { return place.state == TaskState::succeeded; })) {
    attempt.cause = AttemptCause::exited;
    attempt.status = 0;
    attempt.message = "exited with status 0";
  }
  attempt.ended = std::max(ended, attempt.started);
  job.ran += attempt.ended - attempt.started;
  job.places.clear();
  running_.erase(job.id);
  if (tails_.find(job.id) != nullptr) save(JobRecordKind::output, job.id);
  retry_or_finish(job, now);
}

void JobTable::retry_or_finish(BatchJob& job, Time now) {
  const JobAttempt& attempt = job.history.back();
  std::string how = describe_attempt_end(attempt);
  auto conclude = [&](JobState state, const std::string& note) {
    job.status = attempt.status;
    finish(job, state, note, attempt.ended);
  };
  if (attempt.cause == AttemptCause::exited && attempt.status == 0) return conclude(JobState::succeeded, "");
  if (job.state == JobState::stopping) {
    bool is_own_end = attempt.cause == AttemptCause::stopped || attempt.cause == AttemptCause::killed;
    std::string note = job.note + (how.empty() ? "" : is_own_end ? "; the command " : "; ") + how;
    return conclude(job.was_killed ? JobState::failed : JobState::stopped, note);
  }
  // No session would be attached to the next attempt.
  if (spec(job).interactive && attempt.cause != AttemptCause::not_started)
    return conclude(JobState::failed, how);
  bool is_interrupted = attempt.cause == AttemptCause::node_lost || is_eviction(attempt.cause);
  if (spec(job).no_requeue && is_interrupted && attempt.cause != AttemptCause::not_started && !job.held)
    return conclude(JobState::failed, how);
  if (!is_cluster_ending_ && is_excused_loss(job)) {
    --job.attempts;
    job.retry_at = std::max(job.retry_at, now + options_.first_backoff);
  } else if (is_eviction(attempt.cause)) {
    --job.attempts;
    job.overran = job.overran || attempt.cause == AttemptCause::overran;
    job.retry_at = attempt.cause == AttemptCause::not_started ? now + options_.first_backoff : 0;
  } else if (attempt.cause == AttemptCause::time_limit || job.attempts > spec(job).retries) {
    return conclude(JobState::failed, how);
  } else {
    if (attempt.ended - attempt.started >= kSteadyRun) job.failures = 0;
    Time backoff = Backoff(options_.first_backoff, options_.max_backoff).delay_after(++job.failures);
    job.retry_at = std::max(job.retry_at, now + backoff);
  }
  withdraw(job);
  job.state = JobState::waiting;
  job.note = fmt::format("attempt {}: {}", attempt.number, how);
  save(JobRecordKind::job, job.id);
  effects_.emplace_back(JobUpdate{job.id, true, !is_eviction(attempt.cause), job.note,
                                  attempt.failed_node.empty() ? attempt.nodes.front() : attempt.failed_node});
  make_ready(job, now);
  admit(submissions_.at(job.submission));
}

}  // namespace troupe::gcs
