#include "actors/jobs/queries.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <iterator>
#include <map>
#include <unordered_map>

#include "actors/jobs/environment.h"

namespace troupe::jobs {
namespace {

// These keep a response below the size limit of a message, even if the commands are long.
constexpr std::uint32_t kJobsPerPage = 4000;
constexpr std::uint32_t kDetailedJobsPerPage = 200;

void write_filter(wire::JobFilter::Builder to, const JobFilter& from) {
  to.setIds(kj::arrayPtr(from.ids.data(), from.ids.size()));
  auto states = to.initStates(from.states.size());
  for (unsigned i = 0; i < states.size(); ++i) states.set(i, static_cast<wire::BatchState>(from.states[i]));
  to.setUser(from.user);
  to.setQueue(from.queue);
  to.setName(from.name);
  to.setNode(from.node);
  to.setWords(from.words);
}

template <class Request>
JobIds change_jobs(HeadClient& client, Request& request, const JobFilter& filter) {
  write_filter(request.initFilter(), filter);
  auto response = client.wait(request.send());
  JobIds changed;
  for (std::uint64_t id : response.getJobs()) changed.push_back(id);
  return changed;
}

template <class Describe>
StoppedWork request_change(HeadClient& client, const JobFilter& filter, Describe describe) {
  auto request = jobs_admin(client).changeJobsRequest();
  write_filter(request.initFilter(), filter);
  request.setUser(current_user());
  describe(request.initChange());
  auto response = client.wait(request.send());
  StoppedWork changed;
  for (std::uint64_t id : response.getJobs()) changed.jobs.push_back(id);
  for (std::uint64_t id : response.getPrograms()) changed.programs.push_back(id);
  return changed;
}

std::vector<BatchJob> read_jobs(capnp::List<wire::BatchJob>::Reader jobs,
                                capnp::List<wire::Submission>::Reader submissions) {
  std::unordered_map<std::uint64_t, std::shared_ptr<const JobSpec>> specs;
  for (auto submission : submissions)
    specs[submission.getId()] = std::make_shared<const JobSpec>(read_job_spec(submission.getSpec()));
  std::vector<BatchJob> all;
  all.reserve(jobs.size());
  for (auto job : jobs) {
    auto spec = specs.find(job.getSubmission());
    if (spec == specs.end())
      throw_failure(ErrorKind::internal,
                    fmt::format("the head returned job {} without its submission", job.getJob()));
    all.push_back(read_batch_job(job, spec->second));
  }
  return all;
}

}  // namespace

std::optional<JobName> try_parse_job_name(std::string_view word) {
  if (word.starts_with("job:")) word.remove_prefix(4);
  const char* end = word.data() + word.size();
  JobName name;
  auto parsed = std::from_chars(word.begin(), end, name.id);
  if (parsed.ec == std::errc() && parsed.ptr != end && *parsed.ptr == '_')
    parsed = std::from_chars(parsed.ptr + 1, end, name.index.emplace());
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return name;
}

std::vector<JobName> parse_job_names(const std::vector<std::string>& words, const char* field) {
  std::vector<JobName> names;
  names.reserve(words.size());
  for (const std::string& word : words) {
    std::optional<JobName> name = try_parse_job_name(word);
    if (!name)
      throw InvalidOption(
          fmt::format("{}: expected a job number from `troupe job list`, got \"{}\"", field, word));
    names.push_back(*name);
  }
  return names;
}

JobIds resolve_jobs(HeadClient& client, const std::vector<JobName>& names) {
  std::map<std::uint64_t, std::map<std::int64_t, std::uint64_t>> arrays;
  JobIds ids;
  ids.reserve(names.size());
  for (const JobName& name : names) {
    if (!name.index) {
      ids.push_back(name.id);
      continue;
    }
    auto [array, is_new] = arrays.try_emplace(name.id);
    if (is_new) {
      for (const BatchJob& job : list_batch_jobs(client, {.ids = {name.id}})) {
        if (job.id == name.id)
          throw_failure(ErrorKind::not_found,
                        fmt::format("job {0}_{1} not found: job {0} is not an array", name.id, *name.index));
        array->second[job.array_index] = job.id;
      }
    }
    auto found = array->second.find(*name.index);
    if (found == array->second.end())
      throw_failure(ErrorKind::not_found,
                    fmt::format("job {0}_{1} not found; see `troupe job list {0}`", name.id, *name.index));
    ids.push_back(found->second);
  }
  return ids;
}

std::uint64_t resolve_job(HeadClient& client, const JobName& name) {
  return resolve_jobs(client, {name}).front();
}

JobPage list_job_page(HeadClient& client, const JobFilter& filter, const JobRange& range) {
  auto request = jobs_admin(client).listJobsRequest();
  write_filter(request.initFilter(), filter);
  request.setSkip(range.skip);
  request.setLimit(range.limit);
  request.setNewestFirst(range.newest_first);
  request.setDetails(range.details);
  request.setAfterId(range.after_id);
  request.setWithPrograms(filter.with_programs);
  request.setWithEndedPrograms(filter.with_ended_programs);
  request.setFoldsArrays(filter.folds_arrays);
  request.setSinceUnixMs(filter.since_ms);
  request.setUntilUnixMs(filter.until_ms);
  auto response = client.wait(request.send());
  JobPage page{read_jobs(response.getJobs(), response.getSubmissions()), response.getTotal(),
               read_jobs(response.getPrograms(), response.getProgramSpecs())};
  for (BatchJob& program : page.programs) program.is_program = true;
  auto counts = response.getStateCounts();
  for (unsigned i = 0; i < counts.size(); ++i)
    for (std::uint32_t count : counts[i]) page.jobs.at(i).state_counts.push_back(count);
  return page;
}

void for_each_job(HeadClient& client, const JobFilter& filter, bool details,
                  const std::function<void(BatchJob&)>& visit) {
  auto offer = [&](BatchJob& job) {
    if (job.submitted_ms < filter.until_ms && (!job.has_finished() || job.ended_ms >= filter.since_ms))
      visit(job);
  };
  std::deque<BatchJob> programs;
  JobRange range{.limit = details ? kDetailedJobsPerPage : kJobsPerPage, .details = details};
  for (bool has_more = true; has_more;) {
    JobPage page = list_job_page(client, filter, range);
    std::ranges::move(page.programs, std::back_inserter(programs));
    for (BatchJob& job : page.jobs) {
      for (; !programs.empty() && programs.front().id < job.id; programs.pop_front()) offer(programs.front());
      range.after_id = job.id;
      offer(job);
    }
    has_more = !page.jobs.empty() && page.jobs.size() < page.total;
  }
  std::ranges::for_each(programs, offer);
}

std::vector<BatchJob> list_batch_jobs(HeadClient& client, const JobFilter& filter, bool details) {
  std::vector<BatchJob> jobs;
  for_each_job(client, filter, details, [&](BatchJob& job) { jobs.push_back(std::move(job)); });
  return jobs;
}

BatchJob get_batch_job(HeadClient& client, std::uint64_t id) {
  JobPage page = list_job_page(client, {.ids = {id}}, {.details = true});
  if (page.jobs.empty())
    throw_failure(ErrorKind::not_found, fmt::format("job {} not found; see `troupe job list`", id));
  if (page.jobs.front().id != id)
    throw_failure(ErrorKind::invalid_argument,
                  fmt::format("job {0} is an array; name one of its jobs, such as {0}_{1} (job {2})", id,
                              page.jobs.front().array_index, page.jobs.front().id));
  return std::move(page.jobs.front());
}

std::size_t count_jobs(HeadClient& client, const JobFilter& filter) {
  try {
    return list_job_page(client, filter, {}).total;
  } catch (const HeadFailed& failure) {
    if (failure.kind() != ErrorKind::not_found) throw;
    return 0;
  }
}

std::size_t count_waiting_jobs(HeadClient& client) {
  return count_jobs(client, {.states = {JobState::waiting}});
}

bool is_batch_job(HeadClient& client, std::uint64_t id) { return count_jobs(client, {.ids = {id}}) > 0; }

bool await_jobs(HeadClient& client, const JobIds& ids, std::chrono::milliseconds timeout, BlockedWork blocked,
                std::string* warning) {
  auto request = jobs_admin(client).awaitJobsRequest();
  request.setIds(kj::arrayPtr(ids.data(), ids.size()));
  request.setTimeoutMs(static_cast<std::uint32_t>(timeout.count()));
  request.setBlockedJob(blocked.job);
  request.setBlockedWorker(blocked.worker);
  auto answer = client.wait(request.send());
  if (warning != nullptr) *warning = answer.getDeadlock().cStr();
  return answer.getFinished();
}

JobIds stop_jobs(HeadClient& client, const JobFilter& filter) {
  auto request = jobs_admin(client).stopJobsRequest();
  request.setUser(current_user());
  return change_jobs(client, request, filter);
}

JobIds hold_jobs(HeadClient& client, const JobFilter& filter) {
  auto request = jobs_admin(client).holdJobsRequest();
  return change_jobs(client, request, filter);
}

JobIds release_jobs(HeadClient& client, const JobFilter& filter) {
  auto request = jobs_admin(client).releaseJobsRequest();
  return change_jobs(client, request, filter);
}

JobIds requeue_jobs(HeadClient& client, const JobFilter& filter) {
  return request_change(client, filter, [](wire::JobChange::Builder change) { change.setRequeue(); }).jobs;
}

JobIds signal_jobs(HeadClient& client, const JobFilter& filter, int signal) {
  return request_change(client, filter, [&](wire::JobChange::Builder change) { change.setSignal(signal); })
      .jobs;
}

JobIds update_jobs(HeadClient& client, const JobFilter& filter, const JobUpdate& update) {
  auto describe = [&](wire::JobChange::Builder change) {
    auto to = change.initUpdate();
    to.setTimeLimitMs(update.time_limit_ms.value_or(-1));
    to.setHasPriority(update.priority.has_value());
    to.setPriority(update.priority.value_or(0));
    to.setQueue(update.queue);
  };
  return request_change(client, filter, describe).jobs;
}

StoppedWork stop_work(HeadClient& client, const JobFilter& filter,
                      std::optional<std::chrono::milliseconds> max_grace) {
  try {
    return request_change(client, filter, [&](wire::JobChange::Builder change) {
      change.initStop().setMaxGraceMs(max_grace ? max_grace->count() : -1);
    });
  } catch (const HeadFailed& failure) {
    if (failure.kind() != ErrorKind::mismatch || max_grace) throw;
    return {stop_jobs(client, filter), {}};
  }
}

}  // namespace troupe::jobs
