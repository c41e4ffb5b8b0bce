// The head's calls for batch jobs (core/protocol/jobs.capnp).
#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <span>

#include "core/cluster/flat_message.h"
#include "core/cluster/step_session.h"
#include "core/control/kj_error.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/job_wire.h"
#include "gcs/head/node_files.h"
#include "gcs/head/servants.h"
#include "gcs/head/task_orders.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"
#include "gcs/jobs/array_rows.h"
#include "gcs/jobs/command_text.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxListedJobs = 20'000;
constexpr std::size_t kMaxListedBytes = std::size_t{16} << 20;  // For the commands in one reply.
constexpr std::size_t kBytesPerWord = 16;  // The pointer and padding of a word in a message.
constexpr auto kFirstJobPoll = 2 * kj::MILLISECONDS, kSlowestJobPoll = 50 * kj::MILLISECONDS;
constexpr auto kNodeLogTimeout = 10 * kj::SECONDS;

[[noreturn]] void refuse_call(ErrorKind kind, std::string message) {
  kj::throwFatalException(kj_exception(Error(kind, std::move(message))));
}

const BatchJob& find_batch_job(const ControlStore& core, JobId id) {
  const JobTable& table = core.batch();
  if (const BatchJob* job = table.job(id)) return *job;
  if (const Submission* array = table.submission(id))
    refuse_call(ErrorKind::invalid_argument,
                fmt::format("job {} is an array; choose one of its jobs, {} to {}", id.value, id.value + 1,
                            id.value + array->array_size));
  kj::throwFatalException(kj_exception(core.unknown_batch_job(id)));
}

kj::Promise<bool> when_finished(const std::weak_ptr<HeadState>& weak, std::vector<JobId> ids,
                                kj::TimePoint deadline, kj::Duration pause) {
  auto head = weak.lock();
  if (!head) return false;
  while (!ids.empty() && head->core().batch().is_finished(ids.back())) ids.pop_back();
  if (ids.empty()) {
    auto durable = head->ask([](RequestId request) { return Acknowledge{request}; });
    return durable.then([](kj::Own<Answer>&&) { return true; });
  }
  if (head->timer().now() >= deadline) return false;
  return head->timer().afterDelay(pause).then([weak, ids = std::move(ids), deadline, pause]() mutable {
    return when_finished(weak, std::move(ids), deadline, std::min<kj::Duration>(2 * pause, kSlowestJobPoll));
  });
}

void write_tail(wire::LogChunk::Builder to, const LogTail& tail, std::uint64_t position) {
  std::uint64_t first = tail.size - tail.bytes.size();
  std::uint64_t start = std::max(position, first);
  to.setStart(start);
  to.setSize(tail.size);
  to.setIsFromHead(true);
  if (start < tail.size)
    to.initPieces(1)[0].setBytes(data_of(std::string_view(tail.bytes).substr(start - first)));
}

void write_state_counts(capnp::List<capnp::List<std::uint32_t>>::Builder to, std::span<const BatchJob*> jobs,
                        const std::map<JobId, StateCounts>& arrays) {
  for (unsigned i = 0; i < to.size(); ++i) {
    auto array = arrays.find(jobs[i]->submission);
    if (array == arrays.end()) continue;
    auto counts = to.init(i, array->second.size());
    for (unsigned state = 0; state < counts.size(); ++state) counts.set(state, array->second[state]);
  }
}

template <class Results>
void write_usage_rows(Results results, const UsageReport& report) {
  auto list = results.initUsage(report.rows.size());
  for (unsigned i = 0; i < list.size(); ++i) write(list[i], report.rows[i]);
}

// The tasks of an srun step end with the agent that has started them. The job is requeued before its script
// learns of that, because the script would fail, or would continue without the step's results.
void requeue_after_lost_step(HeadState& head, NodeId node, const TaskKey& task) {
  if (!head.core().batch().expects(task)) return;
  send_order(head, StopTask{node, task});
  TaskStatus status{task, AttemptCause::drained, kNoStatus,
                    "lost its srun step when the agent was restarted"};
  head.apply_later(TasksReported{0, node, {std::move(status)}});
}

// The node keeps the last output and the exit status of a command, even after its job has ended.
template <class Context>
kj::Promise<void> resume_session(HeadState& head, const BatchJob& job, Context context) {
  std::uint32_t rank = context.getParams().getRank();
  if (job.history.empty() || rank >= job.history.back().tasks)
    refuse_call(ErrorKind::not_found, fmt::format("job {} has no such session", job.id.value));
  const std::string& name = job.history.back().nodes[rank];
  NodeId id = head.core().node_named(name);
  NodeOutbox* node = head.node(id);
  if (node == nullptr)
    refuse_call(id || job.is_running() ? ErrorKind::unavailable : ErrorKind::not_found,
                fmt::format("node {} is unreachable", name));
  auto request = node->agent().castAs<wire::TaskAgent>().execInTaskRequest();
  write(request.initTask().initKey(), job.key(rank));
  request.setRequest(context.getParams().getRequest());
  // An srun can outlive its attempt on a node that was lost.
  bool is_step =
      slurm::is_step_of_attempt(text(context.getParams().getRequest().getSession()), job.key(rank).attempt);
  return request.send().then(
      [context](auto&& response) mutable { context.getResults().setProcess(response.getProcess()); },
      [&head, id, is_step, task = job.key(rank)](kj::Exception&& failure) {
        if (is_step && error_of(failure).kind == ErrorKind::not_found)
          requeue_after_lost_step(head, id, task);
        kj::throwFatalException(kj::mv(failure));
      });
}

}  // namespace

kj::Promise<void> AdminServant::submitJob(SubmitJobContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  SubmitJob event{0, read(params.getSpec()), {}, params.getHeld()};
  event.spec.owner = caller().user;
  if (!caller().has_cluster_token()) event.spec.user = caller().user;
  if (event.spec.queue.empty()) event.spec.queue = head().core().inherited_queue(event.spec);
  event.spec.queue = admit_to_queue(event.spec.queue, event.spec.priority);
  for (std::uint32_t index : params.getArrayIndexes()) event.array_indexes.push_back(index);
  bool is_array = !event.array_indexes.empty();
  context.releaseParams();
  auto make = [&](RequestId request) {
    event.request = request;
    return std::move(event);
  };
  return head().ask(make).then([this, context, is_array](kj::Own<Answer>&& answer) mutable {
    JobId id = std::get<JobsChanged>(*answer).jobs.front();
    context.getResults().setId(id.value);
    const BatchJob* first = head().core().batch().job({id.value + (is_array ? 1 : 0)});
    audit("submit", "job " + to_string(id), first != nullptr ? describe_job(head().core(), first->id) : "");
    if (first != nullptr && first->state == JobState::waiting && first->starts == 0)
      context.getResults().setReason(text(head().core().reason_of(*first, head().now()).text));
  });
}

void AdminServant::list_programs(const std::vector<ProgramView>& programs,
                                 wire::JobsAdmin::ListJobsResults::Builder to) const {
  auto jobs = to.initPrograms(programs.size());
  auto specs = to.initProgramSpecs(programs.size());
  for (unsigned i = 0; i < jobs.size(); ++i) {
    const auto& [job, spec, reason] = programs[i];
    write_view(jobs[i], job, false, head().now());
    jobs[i].setReason(text(reason.text));
    jobs[i].setWaitReason(static_cast<wire::WaitReason>(reason.wait));
    if (may(Access::read, job.id))
      write(specs[i], {job.id, spec}, Secrets::hidden);
    else
      write_summary(specs[i], {job.id, spec});
  }
}

kj::Promise<void> AdminServant::listJobs(ListJobsContext context) {
  auto params = context.getParams();
  const ControlStore& core = head().core();
  JobFilter filter = read(params.getFilter());
  filter.with_ended_programs = params.getWithEndedPrograms();
  if (params.getWithPrograms()) {
    auto programs = core.select_programs(filter, head().now());
    if (!programs) return kj_exception(programs.error());
    if (params.getAfterId() == 0) list_programs(*programs, context.getResults());
  }
  filter.after_id = {params.getAfterId()};
  auto selected = core.select_batch_jobs(filter);
  if (!selected) return kj_exception(selected.error());
  Time since = params.getSinceUnixMs(), until = params.getUntilUnixMs();
  std::erase_if(*selected, [&](const BatchJob* job) {
    return job->submitted >= until || (job->is_finished() && job->ended < since);
  });
  std::map<JobId, StateCounts> arrays;
  if (params.getFoldsArrays()) arrays = fold_arrays(*selected, filter.after_id);
  if (params.getNewestFirst()) std::reverse(selected->begin(), selected->end());
  auto page = std::span(*selected).subspan(std::min<std::size_t>(params.getSkip(), selected->size()));
  std::size_t limit = std::min(page.size(), kMaxListedJobs);
  if (params.getLimit() != 0) limit = std::min<std::size_t>(limit, params.getLimit());
  std::vector<const Submission*> submissions;
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < limit && bytes < kMaxListedBytes; ++count) {
    if (!submissions.empty() && submissions.back()->id == page[count]->submission) continue;
    submissions.push_back(core.batch().submission(page[count]->submission));
    for (const std::string& word : submissions.back()->spec.command) bytes += word.size() + kBytesPerWord;
  }
  auto results = context.getResults();
  results.setTotal(selected->size());
  Time now = head().now();
  auto jobs = results.initJobs(count);
  if (!arrays.empty()) write_state_counts(results.initStateCounts(count), page, arrays);
  std::set<JobId> readable;  // A share may name one job of an array.
  JobReason reason;
  JobId alike;                          // `reason` holds for the jobs of this array that merely wait in line.
  std::vector<char> is_in_line(count);  // In a loop of their own, the cache misses overlap.
  for (unsigned i = 0; i < count; ++i) {
    const BatchJob& job = *page[i];
    is_in_line[i] = static_cast<char>(job.starts == 0 && job.note.empty() && job.gang &&
                                      !core.scheduler().has_own_reason(job.gang));
  }
  for (unsigned i = 0; i < count; ++i) {
    const BatchJob& job = *page[i];
    write_view(jobs[i], job, params.getDetails(), now);
    if (is_in_line[i] == 0 || alike != job.submission) reason = core.reason_of(job, now);
    alike = is_in_line[i] != 0 ? job.submission : JobId{};
    jobs[i].setReason(text(reason.text));
    jobs[i].setWaitReason(static_cast<wire::WaitReason>(reason.wait));
    if (may(Access::read, page[i]->id))
      readable.insert(job.submission);
    else
      hide_details(jobs[i]);
  }
  auto specs = results.initSubmissions(submissions.size());
  for (unsigned i = 0; i < specs.size(); ++i) {
    if (readable.contains(submissions[i]->id))
      write(specs[i], *submissions[i], Secrets::hidden);
    else
      write_summary(specs[i], *submissions[i]);
  }
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::awaitJobs(AwaitJobsContext context) {
  std::vector<JobId> ids;
  for (std::uint64_t id : context.getParams().getIds()) {
    if (!head().core().batch().knows({id})) (void)find_batch_job(head().core(), {id});
    ids.push_back({id});
  }
  kj::TimePoint deadline = head().timer().now() + context.getParams().getTimeoutMs() * kj::MILLISECONDS;
  // A job's variables can reach a client of another cluster, so an unknown ID is no error.
  JobWaiter waiter{{context.getParams().getBlockedJob()}, {context.getParams().getBlockedWorker()}};
  const ProcessRecord* worker = head().core().process(waiter.worker);
  if (waiter.worker) waiter.job = worker != nullptr ? worker->job : JobId();
  if (head().core().owner_of(waiter.job) != nullptr && may(Access::own, waiter.job)) {
    head().deadlocks().note_job_wait(waiter, ids, context.getParams().getTimeoutMs());
    context.getResults().setDeadlock(text(head().deadlocks().warning_for(waiter.job)));
  }
  allow_cancellation(context);
  return when_finished(head_, std::move(ids), deadline, kFirstJobPoll).then([context](bool finished) mutable {
    context.getResults().setFinished(finished);
  });
}

kj::Promise<void> AdminServant::jobUsage(JobUsageContext context) {
  write_usage_rows(context.getResults(), head().core().usage({}, head().now()));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::usageReport(UsageReportContext context) {
  UsagePeriod period{context.getParams().getSinceUnixMs(), context.getParams().getUntilUnixMs()};
  if (period.since < 0 || period.until <= period.since)
    refuse_call(ErrorKind::invalid_argument,
                fmt::format("the period must end after its start, got {} to {}", period.since, period.until));
  UsageReport report = head().core().usage(period, head().now());
  write_usage_rows(context.getResults(), report);
  context.getResults().setExactSinceUnixMs(report.exact_since);
  context.getResults().setOmitsUndated(report.omits_undated);
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::readJobLog(ReadJobLogContext context) {
  auto params = context.getParams();
  const ControlStore& core = head().core();
  const BatchJob& job = find_batch_job(core, {params.getJob()});
  require(Access::read, job.id);
  auto attempt = std::find_if(job.history.begin(), job.history.end(),
                              [&](const JobAttempt& one) { return one.number == params.getAttempt(); });
  if (attempt == job.history.end() || params.getRank() >= attempt->tasks)
    refuse_call(ErrorKind::not_found, fmt::format("job {} has no log of attempt {} on node rank {}",
                                                  job.id.value, params.getAttempt(), params.getRank()));
  TaskKey task{job.id, attempt->number, params.getRank(), attempt->started};
  auto use_copy = [this, context, task, position = params.getPosition()]() mutable {
    NodeFiles* files = head().node_files();
    auto archived = files != nullptr ? files->logs().read_task(task, position) : std::string();
    return archived.then([this, context, task, position](const std::string& bytes) mutable {
      const LogTail* tail = head().core().batch().tails().find(task.job, task.attempt, task.rank);
      if (!bytes.empty()) {
        read_flat_message<wire::LogChunk>(bytes, [&](auto chunk) { context.getResults().setChunk(chunk); });
        // A task that was running when its log was copied may have printed more.
        auto chunk = context.getResults().getChunk();
        if (position < chunk.getSize() || tail == nullptr) {
          if (tail != nullptr) chunk.setSize(std::max(chunk.getSize(), tail->size));
          return;
        }
      }
      write_tail(context.getResults().initChunk(), tail != nullptr ? *tail : LogTail(), position);
    });
  };
  NodeOutbox* node = head().node(core.node_named(attempt->nodes[task.rank]));
  if (node == nullptr) return use_copy();
  auto request = node->agent().castAs<wire::TaskAgent>().readTaskLogRequest();
  write(request.initKey(), task);
  request.setPosition(params.getPosition());
  request.setLastLines(params.getLastLines());
  allow_cancellation(context);
  kj::Promise<capnp::Response<wire::TaskAgent::ReadTaskLogResults>> reply = request.send();
  return head()
      .timer()
      .timeoutAfter(kNodeLogTimeout, kj::mv(reply))
      .then([context](auto&& response) mutable { context.getResults().setChunk(response.getChunk()); })
      .catch_([use_copy](kj::Exception&&) mutable { return use_copy(); });
}

kj::Promise<void> AdminServant::execInJob(ExecInJobContext context) {
  auto params = context.getParams();
  const BatchJob& job = find_batch_job(head().core(), {params.getJob()});
  require(Access::own, job.id);
  std::uint32_t rank = params.getRank();
  if (params.getRequest().getResumes()) return resume_session(head(), job, context);
  if (!job.is_running())
    refuse_call(ErrorKind::invalid_argument,
                fmt::format("job {} must be running, but is {}", job.id.value, name_of(job.state)));
  if (rank >= job.places.size())
    refuse_call(
        ErrorKind::invalid_argument,
        fmt::format("--rank must be less than {}, the number of nodes that run the job's command, got {}",
                    job.places.size(), rank));
  NodeOutbox* node = head().node(job.places[rank].node);
  if (node == nullptr || job.places[rank].is_over())
    refuse_call(node == nullptr ? ErrorKind::unavailable : ErrorKind::invalid_argument,
                fmt::format("node {} {}", job.history.back().nodes[rank],
                            node == nullptr ? "is unreachable" : "has finished its part of the job"));
  auto request = node->agent().castAs<wire::TaskAgent>().execInTaskRequest();
  write_task(request.initTask(), head(), job.key(rank));
  std::vector<std::string> command;
  for (auto word : params.getRequest().getCommand())
    command.emplace_back(word.asChars().begin(), word.size());
  if (std::uint16_t port = params.getRequest().getPort(); port != 0)
    audit("forward", "job " + to_string(job.id), fmt::format("port {}", port));
  else
    audit("exec", "job " + to_string(job.id), command_text(command));
  request.setRequest(params.getRequest());
  return request.send().then(
      [context](auto&& response) mutable { context.getResults().setProcess(response.getProcess()); });
}

kj::Promise<void> MembershipServant::reportTasks(ReportTasksContext context) {
  head().seen(node_);
  TasksReported event{0, node_, {}, context.getParams().getClosed()};
  for (auto status : context.getParams().getTasks()) event.tasks.push_back(read(status));
  context.releaseParams();
  auto make = [&](RequestId request) {
    event.request = request;
    return std::move(event);
  };
  return head().ask(make).ignoreResult();
}

}  // namespace troupe::gcs
