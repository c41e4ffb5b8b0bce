// The queries of the job table.
#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "core/auth/login.h"
#include "core/text/units.h"
#include "gcs/jobs/job_table.h"

namespace troupe::gcs {
namespace {

bool contains_ignoring_case(const std::string& text, const std::string& part) {
  auto is_same = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
  return std::search(text.begin(), text.end(), part.begin(), part.end(), is_same) != text.end();
}

std::string time_until(Time then, Time now) {
  Time seconds = (std::max<Time>(then - now, 0) + 999) / 1000;
  return text::format_duration(static_cast<double>(seconds));
}

}  // namespace

bool matches_filter(const BatchJob& job, const JobSpec& spec, const JobFilter& filter) {
  auto has = [](const auto& all, const auto& one) {
    return std::find(all.begin(), all.end(), one) != all.end();
  };
  if (!filter.states.empty() && !has(filter.states, job.state)) return false;
  if (!filter.user.empty() && filter.user != spec.user && filter.user != login_of(spec.user)) return false;
  if (filter.owner && *filter.owner != spec.owner) return false;
  if (!filter.queue.empty() && filter.queue != spec.queue) return false;
  if (!filter.name.empty() && filter.name != spec.name) return false;
  if (!filter.node.empty() &&
      (job.state == JobState::waiting || job.history.empty() || !has(job.history.back().nodes, filter.node)))
    return false;
  return filter.words.empty() ||
         contains_ignoring_case(fmt::format("{}\n{}\n{}\n{}", job.id.value, spec.name, spec.user, spec.queue),
                                filter.words);
}

const BatchJob* JobTable::job(JobId id) const {
  auto found = jobs_.find(id);
  return found == jobs_.end() ? nullptr : &found->second;
}

const Submission* JobTable::submission(JobId id) const {
  auto found = submissions_.find(id);
  return found == submissions_.end() ? nullptr : &found->second.record;
}

std::optional<bool> JobTable::has_succeeded(JobId id) const {
  if (!is_finished(id)) return std::nullopt;
  if (const BatchJob* found = job(id)) return found->state == JobState::succeeded;
  auto array = submissions_.find(id);
  return array == submissions_.end() || !array->second.has_failure;
}

bool JobTable::is_finished(JobId id) const {
  if (const BatchJob* found = job(id)) return found->is_finished();
  auto array = submissions_.find(id);
  return array == submissions_.end() || array->second.unfinished == 0;
}

bool JobTable::expects(const TaskKey& task) const {
  const BatchJob* found = job(task.job);
  return found != nullptr && task.rank < found->places.size() && found->key(task.rank) == task &&
         !found->places[task.rank].is_over();
}

Result<std::vector<const BatchJob*>> JobTable::select(const JobFilter& filter) const {
  std::vector<const BatchJob*> selected;
  auto add_range = [&](JobId first, JobId last) {
    if (filter.after_id.value == UINT64_MAX) return;
    first = std::max(first, JobId{filter.after_id.value + 1});
    for (auto job = jobs_.lower_bound(first); job != jobs_.end() && job->first <= last; ++job)
      if (matches_filter(job->second, spec(job->second), filter)) selected.push_back(&job->second);
  };
  if (filter.ids.empty() && !filter.selects_nothing) add_range({}, {UINT64_MAX});
  JobId covered;
  for (JobId id : std::set(filter.ids.begin(), filter.ids.end())) {
    if (!knows(id))
      return Error(ErrorKind::not_found,
                   fmt::format("job {} not found; see `troupe job list`, which has the last {} finished jobs",
                               id.value, options_.max_finished));
    if (id <= covered) continue;
    const Submission* array = submission(id);
    covered = {id.value + (array != nullptr ? array->array_size : 0)};
    add_range(id, covered);
  }
  return selected;
}

JobReason JobTable::obstacle(const BatchJob& job, Time now) const {
  for (std::size_t rank = 0; rank < job.places.size(); ++rank) {
    const TaskPlace& place = job.places[rank];
    if (!place.is_over() && place.give_up_at != 0)
      return {.text = fmt::format("node {} is unreachable; waiting up to {} for it to come back",
                                  job.history.back().nodes[rank], time_until(place.give_up_at, now))};
  }
  if (job.state != JobState::waiting || job.gang) return {};
  if (job.held)
    return {WaitReason::held, fmt::format("held; release it with `troupe job release {}`", job.id.value)};
  if (spec(job).begin > now) return {WaitReason::begin_time, "begins in " + time_until(spec(job).begin, now)};
  if (job.retry_at > now) return {WaitReason::retry_delay, "retrying in " + time_until(job.retry_at, now)};
  const Group& group = submissions_.at(job.submission);
  if (!group.dependencies.empty()) {
    JobId first = *group.dependencies.begin();
    const char* verb = !accepts_end(spec(job), first, false) ? "succeed"
                       : accepts_end(spec(job), first, true) ? "finish"
                                                             : "fail";
    return {WaitReason::dependency, fmt::format("waiting for job {} to {}", first.value, verb)};
  }
  if (group.record.spec.array_limit == 0) return {WaitReason::retry_delay, "about to be retried"};
  return {WaitReason::array_limit,
          fmt::format("its array runs at most {} jobs at once", group.record.spec.array_limit)};
}

std::string JobTable::check() const {
  std::map<JobId, std::pair<std::uint32_t, std::uint32_t>> counts;  // The unfinished and the admitted jobs.
  for (const auto& [id, job] : jobs_) {
    auto broken = [&, number = id.value](const char* what) { return fmt::format("job {} {}", number, what); };
    if (job.is_running() != running_.contains(id)) return broken("is in the wrong list");
    if (job.is_running() == job.places.empty()) return broken("has the wrong tasks for its state");
    if (job.gang && (job.held || job.is_finished())) return broken("must not have a gang");
    bool is_ready = submissions_.at(job.submission).ready.contains(id);
    bool backs_off = wakes_.contains({std::max(job.retry_at, spec(job).begin), id});
    if (job.state == JobState::waiting && !job.gang && !job.held && !is_ready && !backs_off)
      return broken("waits for nothing");
    counts[job.submission].first += job.is_finished() ? 0 : 1;
    counts[job.submission].second += job.gang || job.is_running() ? 1 : 0;
  }
  for (const auto& [id, group] : submissions_) {
    if (counts[id] != std::pair(group.unfinished, group.admitted))
      return fmt::format("the jobs of submission {} are miscounted", id.value);
    std::uint32_t limit = group.record.spec.array_limit;
    if (limit != 0 && group.admitted > limit) return fmt::format("array {} exceeds its limit", id.value);
    if (!group.ready.empty() && group.dependencies.empty() && (limit == 0 || group.admitted < limit))
      return fmt::format("submission {} holds back a job", id.value);
  }
  return {};
}

}  // namespace troupe::gcs
