#include "gcs/head/job_wire.h"

#include <kj/debug.h>

#include <span>

#include "gcs/head/wire.h"
#include "gcs/jobs/command_text.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxTaskMessage = 2048;

template <class Enum, class Wire>
Enum checked_enum(Wire from, Enum last) {
  KJ_REQUIRE(static_cast<unsigned>(from) <= static_cast<unsigned>(last), "unknown enumerator");
  return static_cast<Enum>(from);
}

std::vector<JobId> ids_of(capnp::List<std::uint64_t>::Reader from) {
  std::vector<JobId> all;
  all.reserve(from.size());
  for (auto id : from) all.push_back({id});
  return all;
}

void write_job(wire::BatchJob::Builder to, const BatchJob& from, bool has_details) {
  to.setJob(from.id.value);
  to.setSubmission(from.submission.value);
  to.setArrayIndex(from.array_index);
  to.setState(static_cast<wire::BatchState>(from.state));
  to.setHeld(from.held);
  to.setStatus(from.status);
  to.setAttempts(from.attempts);
  to.setStarts(from.starts);
  to.setSubmittedUnixMs(from.submitted);
  to.setBeganUnixMs(from.began);
  to.setEndedUnixMs(from.ended);
  to.setRunMs(from.ran);
  auto latest = std::span(from.history).last(has_details || from.history.empty() ? from.history.size() : 1);
  auto history = to.initHistory(latest.size());
  for (unsigned i = 0; i < history.size(); ++i) write_attempt(history[i], latest[i], has_details);
}

}  // namespace

TaskKey read(wire::TaskKey::Reader from) {
  return {{from.getJob()}, from.getAttempt(), from.getRank(), from.getStartedUnixMs()};
}

void write(wire::TaskKey::Builder to, const TaskKey& from) {
  to.setJob(from.job.value);
  to.setAttempt(from.attempt);
  to.setRank(from.rank);
  to.setStartedUnixMs(from.started);
}

TaskStatus read(wire::TaskStatus::Reader from) {
  return {read(from.getKey()),
          checked_enum(from.getCause(), AttemptCause::not_started),
          from.getStatus(),
          text(from.getMessage()).substr(0, kMaxTaskMessage),
          bytes_of(from.getLastLines()).substr(0, kMaxTaskMessage),
          from.getPort(),
          from.getDurationMs(),
          from.getLogSize(),
          bytes_of(from.getLogTail()),
          read_task_use(from.getUse())};
}

JobSpec read(wire::JobSpec::Reader from) {
  checked_enum(from.getLaunch(), JobLaunch::gpu);
  return read_job_spec(from);
}

void write(wire::JobSpec::Builder to, const JobSpec& from, Secrets secrets) {
  if (secrets == Secrets::included) return write_job_spec(to, from);
  JobSpec shown = from;
  shown.command = hide_values(from.command);
  shown.environment.clear();
  write_job_spec(to, shown);
}

JobFilter read(wire::JobFilter::Reader from) {
  JobFilter filter{ids_of(from.getIds()), {},
                   text(from.getUser()),  text(from.getQueue()),
                   text(from.getName()),  text(from.getNode()),
                   text(from.getWords())};
  for (auto state : from.getStates()) filter.states.push_back(checked_enum(state, JobState::stopped));
  return filter;
}

JobUsage read(wire::JobUsage::Reader from) {
  return {text(from.getUser()), text(from.getQueue()), from.getAttempts(),
          from.getCpuSeconds(), from.getGpuSeconds(),  from.getCost()};
}

void write(wire::JobUsage::Builder to, const JobUsage& from) {
  to.setUser(text(from.user));
  to.setQueue(text(from.queue));
  to.setAttempts(from.attempts);
  to.setCpuSeconds(from.cpu_seconds);
  to.setGpuSeconds(from.gpu_seconds);
  to.setCost(from.cost);
}

Submission read(wire::Submission::Reader from) {
  return {{from.getId()}, read(from.getSpec()), from.getArraySize()};
}

void write(wire::Submission::Builder to, const Submission& from, Secrets secrets) {
  to.setId(from.id.value);
  write(to.initSpec(), from.spec, secrets);
  to.setArraySize(from.array_size);
}

void write_summary(wire::Submission::Builder to, const Submission& from) {
  const JobSpec& spec = from.spec;
  JobSpec summary{.name = spec.name,
                  .user = spec.user,
                  .resources = spec.resources,
                  .nodes = spec.nodes,
                  .launch = spec.launch,
                  .queue = spec.queue,
                  .priority = spec.priority,
                  .estimate = spec.estimate,
                  .time_limit = spec.time_limit,
                  .retries = spec.retries,
                  .preemptible = spec.preemptible,
                  .owner = spec.owner};
  summary.command = {kPrivateText};
  write(to, {from.id, std::move(summary), from.array_size}, Secrets::hidden);
}

void hide_details(wire::BatchJob::Builder job) {
  if (job.getStarts() > 0) job.setReason("");
  for (auto attempt : job.getHistory()) {
    attempt.disownMessage();
    attempt.disownLastLines();
  }
}

void write_view(wire::BatchJob::Builder to, const BatchJob& from, bool has_details, Time now) {
  write_job(to, from, has_details);
  if (!from.is_running()) return;
  to.setRunMs(from.ran + std::max<Time>(now - from.history.back().started, 0));
  auto history = to.getHistory();
  history[history.size() - 1].setCause(wire::AttemptCause::NONE);
}

void write(wire::BatchJobRecord::Builder to, const BatchJob& from) {
  write_job(to.initJob(), from, true);
  to.getJob().setReason(text(from.note));
  auto places = to.initPlaces(from.places.size());
  for (unsigned i = 0; i < places.size(); ++i) {
    places[i].setNode(from.places[i].node.value);
    places[i].setState(static_cast<std::uint8_t>(from.places[i].state));
    places[i].setGiveUpUnixMs(from.places[i].give_up_at);
  }
  to.setPort(from.port);
  to.setFailures(from.failures);
  to.setRetryUnixMs(from.retry_at);
  to.setFinishOrder(from.finish_order);
  to.setBackfilled(from.backfilled);
  to.setOverran(from.overran);
  to.setGraceMs(from.grace);
  to.setWasKilled(from.was_killed);
  to.setTakesChanges(true);
  to.setSignalsSteps(true);
}

BatchJob read(wire::BatchJobRecord::Reader from) {
  wire::BatchJob::Reader view = from.getJob();
  BatchJob job;
  job.id = {view.getJob()};
  job.submission = {view.getSubmission()};
  job.array_index = view.getArrayIndex();
  job.state = checked_enum(view.getState(), JobState::stopped);
  job.held = view.getHeld();
  job.note = text(view.getReason());
  job.status = view.getStatus();
  job.attempts = view.getAttempts();
  job.starts = view.getStarts();
  job.submitted = view.getSubmittedUnixMs();
  job.began = view.getBeganUnixMs();
  job.ended = view.getEndedUnixMs();
  job.ran = view.getRunMs();
  for (auto attempt : view.getHistory()) {
    checked_enum(attempt.getCause(), AttemptCause::requeued);
    KJ_REQUIRE(attempt.getTasks() >= 1 && attempt.getTasks() <= attempt.getNodes().size());
    job.history.push_back(read_attempt(attempt));
  }
  for (auto place : from.getPlaces())
    job.places.push_back(
        {{place.getNode()}, checked_enum(place.getState(), TaskState::ended), place.getGiveUpUnixMs()});
  job.port = from.getPort();
  job.failures = from.getFailures();
  job.retry_at = from.getRetryUnixMs();
  job.finish_order = from.getFinishOrder();
  job.backfilled = from.getBackfilled();
  job.overran = from.getOverran();
  job.grace = from.getGraceMs();
  job.was_killed = from.getWasKilled();
  KJ_REQUIRE(job.is_running() ? !job.history.empty() && job.places.size() == job.history.back().tasks
                              : job.places.empty());
  return job;
}

std::vector<LogTail> read(wire::JobOutputRecord::Reader from) {
  std::vector<LogTail> tails;
  for (auto tail : from.getTails()) {
    KJ_REQUIRE(tail.getBytes().size() <= tail.getSize());
    tails.push_back({tail.getAttempt(), tail.getRank(), tail.getSize(), bytes_of(tail.getBytes())});
  }
  return tails;
}

void write(wire::JobOutputRecord::Builder to, const std::vector<LogTail>& from) {
  auto tails = to.initTails(from.size());
  for (unsigned i = 0; i < tails.size(); ++i) {
    tails[i].setAttempt(from[i].attempt);
    tails[i].setRank(from[i].rank);
    tails[i].setSize(from[i].size);
    tails[i].setBytes(data_of(from[i].bytes));
  }
}

}  // namespace troupe::gcs
