#include "gcs/head/job_wire.h"

#include <kj/debug.h>

#include <span>

#include "gcs/head/wire.h"
#include "gcs/jobs/command_text.h"

namespace troupe::gcs {
namespace {

static_assert(static_cast<int>(wire::JobLaunch::GPU) == static_cast<int>(JobLaunch::gpu));
static_assert(static_cast<int>(wire::BatchState::STOPPED) == static_cast<int>(BatchState::stopped));
static_assert(static_cast<int>(wire::AttemptCause::OVERRAN) == static_cast<int>(AttemptCause::overran));

constexpr std::size_t kMaxTaskMessage = 2048;

template <class Enum, class Wire>
Enum checked_enum(Wire from, Enum last) {
  KJ_REQUIRE(static_cast<unsigned>(from) <= static_cast<unsigned>(last), "unknown enumerator");
  return static_cast<Enum>(from);
}

std::string string_of(capnp::Data::Reader from) { return {from.asChars().begin(), from.size()}; }

std::vector<std::string> strings_of(capnp::List<capnp::Data>::Reader from) {
  std::vector<std::string> all;
  all.reserve(from.size());
  for (auto one : from) all.push_back(string_of(one));
  return all;
}

std::vector<JobId> ids_of(capnp::List<std::uint64_t>::Reader from) {
  std::vector<JobId> all;
  all.reserve(from.size());
  for (auto id : from) all.push_back({id});
  return all;
}

void fill_strings(capnp::List<capnp::Data>::Builder to, const std::vector<std::string>& from) {
  for (unsigned i = 0; i < to.size(); ++i) to.set(i, data_of(from[i]));
}

Attempt read_attempt(wire::Attempt::Reader from) {
  Attempt attempt{from.getNumber(),
                  {},
                  from.getTasks(),
                  from.getStartedUnixMs(),
                  from.getEndedUnixMs(),
                  checked_enum(from.getCause(), AttemptCause::overran),
                  from.getStatus(),
                  text(from.getMessage()),
                  text(from.getFailedNode()),
                  string_of(from.getLastLines())};
  for (auto node : from.getNodes()) attempt.nodes.push_back(text(node));
  KJ_REQUIRE(attempt.tasks >= 1 && attempt.tasks <= attempt.nodes.size());
  return attempt;
}

void write_attempt(wire::Attempt::Builder to, const Attempt& from) {
  to.setNumber(from.number);
  auto nodes = to.initNodes(from.nodes.size());
  for (unsigned i = 0; i < nodes.size(); ++i) nodes.set(i, text(from.nodes[i]));
  to.setTasks(from.tasks);
  to.setStartedUnixMs(from.started);
  to.setEndedUnixMs(from.ended);
  to.setCause(static_cast<wire::AttemptCause>(from.cause));
  to.setStatus(from.status);
  to.setMessage(text(from.message));
  if (!from.failed_node.empty()) to.setFailedNode(text(from.failed_node));
  if (!from.last_lines.empty()) to.setLastLines(data_of(from.last_lines));
}

void write_job(wire::BatchJob::Builder to, const BatchJob& from, std::size_t attempts) {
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
  auto latest = std::span(from.history).last(std::min(attempts, from.history.size()));
  auto history = to.initHistory(latest.size());
  for (unsigned i = 0; i < history.size(); ++i) write_attempt(history[i], latest[i]);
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
          string_of(from.getLastLines()).substr(0, kMaxTaskMessage),
          from.getPort(),
          from.getDurationMs(),
          from.getLogSize(),
          string_of(from.getLogTail())};
}

JobSpec read(wire::JobSpec::Reader from) {
  return {.name = text(from.getName()),
          .user = text(from.getUser()),
          .command = strings_of(from.getCommand()),
          .workdir = string_of(from.getWorkdir()),
          .environment = strings_of(from.getEnvironment()),
          .tree = text(from.getTree()),
          .upload_name = text(from.getUploadName()),
          .resources = read(from.getResources()),
          .nodes = from.getNodes(),
          .launch = checked_enum(from.getLaunch(), JobLaunch::gpu),
          .queue = text(from.getQueue()),
          .priority = from.getPriority(),
          .estimate = from.getEstimateMs(),
          .time_limit = from.getTimeLimitMs(),
          .grace = from.getGraceMs(),
          .retries = from.getRetries(),
          .preemptible = from.getPreemptible(),
          .output = string_of(from.getOutput()),
          .error = string_of(from.getError()),
          .after = ids_of(from.getAfter()),
          .array_limit = from.getArrayLimit(),
          .interactive = from.getInteractive(),
          .topology = read_topology(from.getTopology()),
          .owner = text(from.getOwner())};
}

void write(wire::JobSpec::Builder to, const JobSpec& from, Secrets secrets) {
  to.setName(text(from.name));
  to.setUser(text(from.user));
  fill_strings(to.initCommand(from.command.size()),
               secrets == Secrets::hidden ? hide_values(from.command) : from.command);
  to.setWorkdir(data_of(from.workdir));
  if (secrets == Secrets::included)
    fill_strings(to.initEnvironment(from.environment.size()), from.environment);
  to.setTree(text(from.tree));
  to.setUploadName(text(from.upload_name));
  write_amounts([&](unsigned n) { return to.initResources(n); }, from.resources);
  to.setNodes(from.nodes);
  to.setLaunch(static_cast<wire::JobLaunch>(from.launch));
  to.setQueue(text(from.queue));
  to.setPriority(from.priority);
  to.setEstimateMs(from.estimate);
  to.setTimeLimitMs(from.time_limit);
  to.setGraceMs(from.grace);
  to.setRetries(from.retries);
  to.setPreemptible(from.preemptible);
  to.setOutput(data_of(from.output));
  to.setError(data_of(from.error));
  auto after = to.initAfter(from.after.size());
  for (unsigned i = 0; i < after.size(); ++i) after.set(i, from.after[i].value);
  to.setArrayLimit(from.array_limit);
  to.setInteractive(from.interactive);
  if (!from.topology.empty()) write_topology(to.initTopology(), from.topology);
  if (!from.owner.empty()) to.setOwner(text(from.owner));
}

JobFilter read(wire::JobFilter::Reader from) {
  JobFilter filter{ids_of(from.getIds()), {},
                   text(from.getUser()),  text(from.getQueue()),
                   text(from.getName()),  text(from.getNode()),
                   text(from.getWords())};
  for (auto state : from.getStates()) filter.states.push_back(checked_enum(state, BatchState::stopped));
  return filter;
}

JobUsage read(wire::JobUsage::Reader from) {
  return {text(from.getUser()), text(from.getQueue()), from.getAttempts(), from.getCpuSeconds(),
          from.getGpuSeconds()};
}

void write(wire::JobUsage::Builder to, const JobUsage& from) {
  to.setUser(text(from.user));
  to.setQueue(text(from.queue));
  to.setAttempts(from.attempts);
  to.setCpuSeconds(from.cpu_seconds);
  to.setGpuSeconds(from.gpu_seconds);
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
  write_job(to, from, has_details ? from.history.size() : 1);
  if (!from.is_running()) return;
  to.setRunMs(from.ran + std::max<Time>(now - from.history.back().started, 0));
  auto history = to.getHistory();
  history[history.size() - 1].setCause(wire::AttemptCause::NONE);
}

void write(wire::BatchJobRecord::Builder to, const BatchJob& from) {
  write_job(to.initJob(), from, from.history.size());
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
  to.setRunner(from.runner.value);
  to.setRunnerIncarnation(from.runner_incarnation);
  to.setWasKilled(from.was_killed);
}

BatchJob read(wire::BatchJobRecord::Reader from) {
  wire::BatchJob::Reader view = from.getJob();
  BatchJob job;
  job.id = {view.getJob()};
  job.submission = {view.getSubmission()};
  job.array_index = view.getArrayIndex();
  job.state = checked_enum(view.getState(), BatchState::stopped);
  job.held = view.getHeld();
  job.note = text(view.getReason());
  job.status = view.getStatus();
  job.attempts = view.getAttempts();
  job.starts = view.getStarts();
  job.submitted = view.getSubmittedUnixMs();
  job.began = view.getBeganUnixMs();
  job.ended = view.getEndedUnixMs();
  job.ran = view.getRunMs();
  for (auto attempt : view.getHistory()) job.history.push_back(read_attempt(attempt));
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
  job.runner = {from.getRunner()};
  job.runner_incarnation = from.getRunnerIncarnation();
  job.was_killed = from.getWasKilled();
  KJ_REQUIRE(job.is_running() ? !job.history.empty() && job.places.size() == job.history.back().tasks
                              : job.places.empty());
  return job;
}

std::vector<LogTail> read(wire::JobOutputRecord::Reader from) {
  std::vector<LogTail> tails;
  for (auto tail : from.getTails()) {
    KJ_REQUIRE(tail.getBytes().size() <= tail.getSize());
    tails.push_back({tail.getAttempt(), tail.getRank(), tail.getSize(), string_of(tail.getBytes())});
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
