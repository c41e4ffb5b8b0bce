// The classes of <troupe/jobs.h>.
#include <fmt/core.h>

#include <algorithm>

#include "actors/jobs/job_file.h"
#include "actors/jobs/log_reader.h"
#include "actors/jobs/submission.h"
#include "troupe/jobs.h"

namespace troupe::jobs {
namespace {

using std::chrono::milliseconds;

// Gives the head's errors the exception types of the public API.
template <class Work>
auto with_session(const std::optional<std::string>& head, const Work& work,
                  std::optional<milliseconds> timeout = {}) {
  try {
    JobSession session(head, timeout);
    return work(session);
  } catch (const HeadFailed& failure) {
    throw_failure(failure.error());
  }
}

std::vector<Status> list_statuses(HeadClient& client, const JobIds& ids) {
  std::vector<Status> statuses;
  for (BatchJob& job : list_batch_jobs(client, {.ids = ids})) statuses.emplace_back(std::move(job));
  return statuses;
}

std::vector<Status> wait_for_statuses(JobSession& session, const JobIds& ids,
                                      std::optional<milliseconds> timeout) {
  wait_until_finished(session, ids, timeout);
  std::vector<Status> statuses =
      session.retry([&](HeadClient& client) { return list_statuses(client, ids); });
  for (const Status& job : statuses) {
    if (job.has_finished()) continue;
    throw_failure(ErrorKind::deadline_exceeded,
                  fmt::format("job {} is still {} after {:g}s{}{}", job.id(), name_of(job.state()),
                              std::chrono::duration<double>(timeout.value_or(milliseconds())).count(),
                              job.message().empty() ? "" : ": ", job.message()));
  }
  return statuses;
}

}  // namespace

Job Job::from_file(const std::string& path) {
  Job job({});
  job.request_ = read_job_file(path);
  return job;
}

Job& Job::env(const std::string& name, const std::string& value) {
  if (name.find('=') != std::string::npos)
    throw InvalidOption("env: expected a variable name without '=', got one that contains it");
  request_.environment.push_back(name + "=" + value);
  return *this;
}

Job& Job::resource(const std::string& name, double amount) {
  request_.resources.push_back(fmt::format("{}={}", name, amount));
  return *this;
}

Job& Job::label(const std::string& key, const std::string& value) {
  request_.labels.push_back(key + "=" + value);
  return *this;
}

Job& Job::time_limit(milliseconds time) {
  if (time <= milliseconds())
    throw InvalidOption(fmt::format("time_limit: expected a positive duration, got {} ms", time.count()));
  return set(request_.time_limit, time);
}

Job& Job::array(std::string indexes) {
  if (indexes.empty()) throw InvalidOption("array: expected indexes such as 0-99, got an empty string");
  return set(request_.array, std::move(indexes));
}

Job& Job::launch(JobLaunch mode) { return set(request_.launch, name_of(mode)); }

Job& Job::after(JobNumber job) {
  request_.after.push_back(std::to_string(job));
  return *this;
}

Job& Job::after_any(JobNumber job) {
  request_.after_any.push_back(std::to_string(job));
  return *this;
}

Job& Job::after_failure(JobNumber job) {
  request_.after_failure.push_back(std::to_string(job));
  return *this;
}

Job& Job::begin(std::chrono::system_clock::time_point time) {
  auto seconds = std::chrono::ceil<std::chrono::seconds>(time.time_since_epoch()).count();
  return set(request_.begin, fmt::format("@{}", std::max<std::int64_t>(seconds, 0)));
}

Job& Job::exclude(std::string nodes) {
  request_.excluded_nodes.push_back(std::move(nodes));
  return *this;
}

Status::Status(BatchJob job) : job_(std::make_shared<const BatchJob>(std::move(job))) {}
JobNumber Status::id() const { return job_->id; }
const std::string& Status::name() const { return job_->spec->name; }
JobState Status::state() const { return job_->state; }
WaitReason Status::wait_reason() const { return job_->wait_reason; }
std::uint32_t Status::starts() const { return job_->starts; }
std::vector<std::string> Status::nodes() const { return current_nodes(*job_); }
const std::string& Status::message() const { return job_->reason; }

std::optional<std::uint32_t> Status::array_index() const {
  return job_->is_in_array() ? std::optional(static_cast<std::uint32_t>(job_->array_index)) : std::nullopt;
}

AttemptCause Status::end_cause() const {
  return job_->history.empty() ? AttemptCause::none : job_->history.back().cause;
}

std::optional<int> Status::exit_status() const {
  int status =
      job_->status == kNoStatus && !job_->history.empty() ? job_->history.back().status : job_->status;
  if (status == kNoStatus) return std::nullopt;
  return state() == JobState::succeeded ? status : std::max(status, 1);
}

Client::Client(const std::string& head) : head_(head.empty() ? std::nullopt : std::optional(head)) {}

JobNumber Client::submit(const Job& job) const {
  PreparedJob prepared = prepare_job(job.request_, head_);
  return with_session(head_, [&](JobSession& session) { return submit_job(session, prepared).id; });
}

Status Client::status(JobNumber job) const {
  return with_session(head_,
                      [&](JobSession& session) { return Status(get_batch_job(session.client(), job)); });
}

Status Client::wait(JobNumber job, std::optional<milliseconds> timeout) const {
  auto work = [&](JobSession& session) {
    session.retry([&](HeadClient& client) { return get_batch_job(client, job); });  // It refuses an array.
    return wait_for_statuses(session, {job}, timeout).front();
  };
  return with_session(head_, work, timeout);
}

Status Client::watch(JobNumber job,
                     const std::function<void(OutputStream, std::string_view)>& on_output) const {
  auto write = [&](bool is_error, std::string_view bytes) {
    on_output(is_error ? OutputStream::error : OutputStream::output, bytes);
  };
  return with_session(head_, [&](JobSession& session) { return Status(relay_job_log(session, job, write)); });
}

std::vector<Status> Client::list() const {
  return with_session(head_, [&](JobSession& session) { return list_statuses(session.client(), {}); });
}

std::vector<Status> Client::list(const std::vector<JobNumber>& jobs) const {
  if (jobs.empty()) return {};
  return with_session(head_, [&](JobSession& session) { return list_statuses(session.client(), jobs); });
}

std::vector<Status> Client::wait_all(const std::vector<JobNumber>& jobs,
                                     std::optional<milliseconds> timeout) const {
  if (jobs.empty()) return {};
  auto work = [&](JobSession& session) { return wait_for_statuses(session, jobs, timeout); };
  return with_session(head_, work, timeout);
}

void Client::stop(JobNumber job, std::optional<milliseconds> timeout) const {
  auto work = [&](JobSession& session) {
    if (!timeout) return stop_and_wait(session, {job});
    session.retry([&](HeadClient& client) { return stop_jobs(client, {.ids = {job}}); });
    wait_for_statuses(session, {job}, timeout);
  };
  with_session(head_, work, timeout);
}

bool Client::hold(JobNumber job) const {
  return with_session(
      head_, [&](JobSession& session) { return !hold_jobs(session.client(), {.ids = {job}}).empty(); });
}

bool Client::release(JobNumber job) const {
  return with_session(
      head_, [&](JobSession& session) { return !release_jobs(session.client(), {.ids = {job}}).empty(); });
}

}  // namespace troupe::jobs
