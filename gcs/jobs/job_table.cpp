// The life of batch jobs while they are not running: submission, dependencies, arrays and history.
#include "gcs/jobs/job_table.h"
#include "core/auth/login.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::gcs {
namespace {

// The dependencies of a chain of singletons grow with the square of its length.
constexpr std::size_t kMaxSingletonDependencies = 1000;

std::vector<JobId> all_dependencies(const JobSpec& spec) {
  std::vector<JobId> all = spec.after;
  all.insert(all.end(), spec.after_any.begin(), spec.after_any.end());
  all.insert(all.end(), spec.after_failure.begin(), spec.after_failure.end());
  return all;
}

}  // namespace

bool JobTable::accepts_end(const JobSpec& spec, JobId dependency, bool has_succeeded) {
  return std::ranges::count(has_succeeded ? spec.after_failure : spec.after, dependency) == 0;
}

JobTable::Group& JobTable::add(BatchJob job) {
  Group& group = submissions_.at(job.submission);
  ++group.kept;
  if (job.is_finished()) {
    group.has_failure = group.has_failure || job.state != JobState::succeeded;
    finished_.push_back(job.id);
    last_finish_order_ = std::max(last_finish_order_, job.finish_order);
  } else {
    ++group.unfinished;
  }
  if (job.is_running()) {
    job.gang = gang_of_attempt(job.id, job.starts);
    running_.insert(job.id);
    ++group.admitted;
  }
  JobId id = job.id;
  jobs_.emplace(id, std::move(job));
  return group;
}

// Lets the waiting jobs of these submissions queue, once all the jobs that they may depend on are known.
void JobTable::activate(const std::vector<JobId>& groups, Time now) {
  for (JobId id : groups) {
    Group& group = submissions_.at(id);
    if (group.unfinished == 0) continue;
    for (JobId dependency : all_dependencies(group.record.spec)) {
      // A dependency that was forgotten has ended as required, or these jobs would have finished with it.
      if (!knows(dependency)) continue;
      std::optional<bool> success = has_succeeded(dependency);
      if (success && accepts_end(group.record.spec, dependency, *success)) continue;
      if (group.dependencies.insert(dependency).second) dependents_.emplace(dependency, id);
      if (is_finished(dependency)) unresolved_.push_back(dependency);
    }
    JobId last{id.value + group.record.array_size};
    for (auto job = jobs_.lower_bound(id); job != jobs_.end() && job->first <= last; ++job)
      if (job->second.state == JobState::waiting) make_ready(job->second, now);
  }
  resolve_dependencies(now);
}

void JobTable::restore(StoredJobs stored, Time reconnect_by, Time now) {
  for (Submission& record : stored.submissions) {
    JobId id = record.id;
    submissions_[id].record = std::move(record);
  }
  for (auto& [id, usage] : stored.usage) usage_[id] = std::move(usage);
  std::sort(stored.jobs.begin(), stored.jobs.end(),
            [](const BatchJob& a, const BatchJob& b) { return a.finish_order < b.finish_order; });
  for (BatchJob& job : stored.jobs) {
    // A clock that went back must not stretch a backoff.
    job.retry_at = std::min(job.retry_at, now + options_.max_backoff);
    for (TaskPlace& place : job.places)
      if (place.give_up_at != 0) wait_for_node(job, place, std::max(place.give_up_at, reconnect_by));
    add(std::move(job));
  }
  for (auto& [id, tails] : stored.outputs)
    if (jobs_.contains(id)) tails_.restore(id, std::move(tails));
  for (JobId id : finished_) (void)tails_.finish(id);
  std::erase_if(submissions_, [](const auto& group) { return group.second.kept == 0; });
  std::vector<JobId> groups;
  groups.reserve(submissions_.size());
  for (const auto& [id, group] : submissions_) groups.push_back(id);
  activate(groups, now);
}

Result<void> JobTable::check_capacity(const JobSpec& spec, std::size_t count) const {
  for (JobId dependency : all_dependencies(spec)) {
    if (!knows(dependency))
      return Error(ErrorKind::not_found,
                   fmt::format("after: job {} not found; see `troupe job list`", dependency.value));
  }
  std::size_t unfinished = jobs_.size() - finished_.size();
  if (unfinished + count <= options_.max_unfinished) return {};
  return Error(ErrorKind::resource_exhausted,
               fmt::format("the cluster can have at most {} unfinished jobs, and has {}",
                           options_.max_unfinished, unfinished));
}

// A singleton waits for all earlier jobs, because the latest of them may be stopped while it is waiting.
Result<void> JobTable::follow_namesakes(JobSpec& spec) const {
  for (const auto& [id, group] : submissions_) {
    const JobSpec& other = group.record.spec;
    if (group.unfinished > 0 && other.name == spec.name && login_of(other.user) == login_of(spec.user))
      spec.after_any.push_back(id);
  }
  spec.array_limit = 1;
  if (spec.after_any.size() <= kMaxSingletonDependencies) return {};
  return Error(ErrorKind::resource_exhausted,
               fmt::format("a singleton can wait for at most {} jobs, got {}; use an array with the limit %1",
                           kMaxSingletonDependencies, spec.after_any.size()));
}

void JobTable::submit(JobId id, JobSpec spec, const std::vector<std::uint32_t>& array_indexes, bool held,
                      Time now) {
  submissions_[id].record = {id, std::move(spec), static_cast<std::uint32_t>(array_indexes.size())};
  save(JobRecordKind::submission, id);
  BatchJob job;
  job.id = id;
  job.submission = id;
  job.held = held;
  job.submitted = now;
  for (std::size_t i = 0; i < std::max<std::size_t>(array_indexes.size(), 1); ++i) {
    if (!array_indexes.empty()) {
      job.id = {id.value + 1 + i};
      job.array_index = array_indexes[i];
    }
    add(job);
    save(JobRecordKind::job, job.id);
  }
  activate({id}, now);
}

void JobTable::import(std::vector<LegacyJob> jobs, Time now) {
  std::stable_sort(jobs.begin(), jobs.end(),
                   [](const LegacyJob& a, const LegacyJob& b) { return a.job.ended < b.job.ended; });
  std::vector<JobId> groups;
  for (LegacyJob& legacy : jobs) {
    JobId id = legacy.job.id;
    if (knows(id)) continue;
    bool is_finished = legacy.job.is_finished();
    if (is_finished) {
      legacy.job.finish_order = ++last_finish_order_;
      legacy.spec.environment.clear();
    }
    if (legacy.job.ran > 0) add_undated_usage(legacy.spec, legacy.job.ran);
    tails_.append({id, legacy.job.starts, 0, 0}, legacy.output.size(), legacy.output);
    submissions_[id].record = {id, std::move(legacy.spec), 0};
    add(std::move(legacy.job));
    for (JobRecordKind kind : {JobRecordKind::submission, JobRecordKind::job, JobRecordKind::output})
      save(kind, id);
    for (JobId shortened : is_finished ? tails_.finish(id) : std::vector<JobId>())
      save(JobRecordKind::output, shortened);
    groups.push_back(id);
  }
  activate(groups, now);
}

void JobTable::add_undated_usage(const JobSpec& spec, Time duration) {
  auto total = std::ranges::find_if(usage_, [&](const auto& entry) {
    return entry.second.user == spec.user && entry.second.queue == spec.queue;
  });
  if (total == usage_.end())
    total = usage_.emplace(usage_.empty() ? 1 : usage_.rbegin()->first + 1, JobUsage{spec.user, spec.queue})
                .first;
  double seconds = static_cast<double>(duration) / 1000;
  ++total->second.attempts;
  total->second.cpu_seconds += seconds * spec.total("cpu");
  total->second.gpu_seconds += seconds * spec.total("gpu");
  save(JobRecordKind::usage, {total->first});
}

void JobTable::make_ready(BatchJob& job, Time now) {
  if (job.held || job.gang) return;
  if (Time at = std::max(job.retry_at, spec(job).begin); at > now) {
    wakes_.emplace(at, job.id);
    return;
  }
  Group& group = submissions_.at(job.submission);
  group.ready.insert(job.id);
  admit(group);
}

void JobTable::admit(Group& group) {
  std::uint32_t limit = group.record.spec.array_limit;
  while (group.dependencies.empty() && !group.ready.empty() && (limit == 0 || group.admitted < limit)) {
    BatchJob& job = jobs_.at(group.ready.extract(group.ready.begin()).value());
    job.gang = gang_of_attempt(job.id, job.starts + 1);
    ++group.admitted;
    effects_.emplace_back(ReserveGang{job.gang});
  }
}

// The caller lets another job of the array take its turn.
void JobTable::withdraw(BatchJob& job) {
  Group& group = submissions_.at(job.submission);
  group.ready.erase(job.id);
  if (!job.gang && !job.is_running()) return;
  Time ended = job.is_running() ? job.history.back().ended : 0;
  if (job.gang) effects_.emplace_back(ReleaseGang{std::exchange(job.gang, {}), ended});
  --group.admitted;
}

bool JobTable::set_held(JobId id, bool held, Time now) {
  BatchJob& job = jobs_.at(id);
  if (job.state != JobState::waiting || job.held == held) return false;
  job.held = held;
  save(JobRecordKind::job, id);
  if (held) {
    withdraw(job);
    admit(submissions_.at(job.submission));
  } else {
    if (job.starts == 0) job.note.clear();
    make_ready(job, now);
  }
  return true;
}

void JobTable::hold_back(JobId id, const std::string& why, Time now) {
  if (set_held(id, true, now)) jobs_.at(id).note = why;
}

void JobTable::update(JobId submission, JobSpec spec) {
  JobSpec& current = submissions_.at(submission).record.spec;
  bool has_new_limit = spec.time_limit != current.time_limit;
  current = std::move(spec);
  save(JobRecordKind::submission, submission);
  for (auto id = running_.lower_bound(submission); has_new_limit && id != running_.end(); ++id) {
    const BatchJob& job = jobs_.at(*id);
    if (job.submission != submission) break;
    for (std::uint32_t rank = 0; rank < job.places.size(); ++rank)
      if (!job.places[rank].is_over()) effects_.emplace_back(LimitTask{job.places[rank].node, job.key(rank)});
  }
}

bool JobTable::requeue(JobId id, const std::string& user, Time now) {
  const BatchJob& job = jobs_.at(id);
  if (job.state != JobState::running || spec(job).interactive || spec(job).no_requeue) return false;
  end_attempt(id, AttemptCause::requeued, user.empty() ? "requeued on request" : "requeued by " + user,
              spec(job).grace, now);
  return true;
}

bool JobTable::stop(JobId id, const std::string& user, Time now, Time max_grace) {
  return cancel(id, user.empty() ? "on request" : "by " + user, false, max_grace, now);
}

bool JobTable::kill(JobId id, const std::string& reason, Time now) {
  return cancel(id, reason, true, INT64_MAX, now);
}

bool JobTable::cancel(JobId id, const std::string& note, bool kills, Time max_grace, Time now) {
  auto found = jobs_.find(id);
  if (found == jobs_.end() || found->second.is_finished()) return false;
  BatchJob& job = found->second;
  if (job.state == JobState::waiting) {
    const char* when = job.starts == 0 ? " before it started" : " while waiting to restart";
    finish(job, kills ? JobState::failed : JobState::stopped, note + when, now);
    resolve_dependencies(now);
  } else if (job.state == JobState::running) {
    job.state = JobState::stopping;
    job.was_killed = kills;
    job.note = note;
    end_attempt(id, kills ? AttemptCause::killed : AttemptCause::stopped, "",
                std::min(spec(job).grace, max_grace), now);
  } else if (max_grace < INT64_MAX) {
    end_attempt(id, AttemptCause::stopped, "", max_grace, now);
  }
  return true;
}

void JobTable::finish(BatchJob& job, JobState state, std::string note, Time now) {
  withdraw(job);
  job.state = state;
  job.held = false;
  job.note = std::move(note);
  job.ended = now;
  job.finish_order = ++last_finish_order_;
  finished_.push_back(job.id);
  save(JobRecordKind::job, job.id);
  for (JobId shortened : tails_.finish(job.id)) save(JobRecordKind::output, shortened);
  JobUpdate update{job.id, false, state == JobState::failed && !job.was_killed, name_of(state), ""};
  if (!job.note.empty()) update.cause += ": " + job.note;
  if (!job.history.empty()) {
    const JobAttempt& attempt = job.history.back();
    update.node = attempt.failed_node.empty() ? attempt.nodes.front() : attempt.failed_node;
  }
  effects_.emplace_back(std::move(update));
  unresolved_.push_back(job.id);
  Group& group = submissions_.at(job.submission);
  group.has_failure = group.has_failure || state != JobState::succeeded;
  if (--group.unfinished > 0) return admit(group);
  JobSpec& spec = group.record.spec;
  spec.environment = {};
  save(JobRecordKind::submission, job.submission);
  if (!spec.upload_name.empty()) effects_.emplace_back(DropUpload{spec.upload_name, spec.owner});
  if (job.submission != job.id) unresolved_.push_back(job.submission);
}

// This is a loop rather than a recursion, because a failure may run down a long chain of jobs. It is the last
// step of each change, since it may forget jobs.
void JobTable::resolve_dependencies(Time now) {
  for (; !unresolved_.empty(); unresolved_.pop_front()) {
    JobId dependency = unresolved_.front();
    while (auto entry = dependents_.extract(dependency)) {
      auto group = submissions_.find(entry.mapped());
      if (group == submissions_.end()) continue;
      bool success = has_succeeded(dependency) == true;
      if (accepts_end(group->second.record.spec, dependency, success)) {
        group->second.dependencies.erase(dependency);
        admit(group->second);
        continue;
      }
      JobId last{group->first.value + group->second.record.array_size};
      std::string note = success
                             ? fmt::format("it was to run only if job {} failed", dependency.value)
                             : fmt::format("job {}, which it depends on, did not succeed", dependency.value);
      for (auto job = jobs_.lower_bound(group->first); job != jobs_.end() && job->first <= last; ++job)
        if (job->second.state == JobState::waiting)
          finish(job->second, success ? JobState::stopped : JobState::failed, note, now);
    }
  }
  for (std::size_t count = finished_.size(); count > options_.max_finished; --count) forget_oldest();
}

void JobTable::forget_oldest() {
  JobId id = finished_.front();
  finished_.pop_front();
  save(JobRecordKind::job, id);
  BatchJob& job = jobs_.at(id);
  JobId submission = job.submission;
  auto has_failed = [](const auto& one) {
    return one.second.is_finished() && one.second.state != JobState::succeeded;
  };
  // An array's last failed job stays as long as the others, or the array would appear to have succeeded.
  if (const Group& group = submissions_.at(submission); job.state != JobState::succeeded && group.kept > 1) {
    auto end = jobs_.upper_bound({submission.value + group.record.array_size});
    if (std::none_of(jobs_.upper_bound(id), end, has_failed) &&
        std::none_of(jobs_.lower_bound(submission), jobs_.find(id), has_failed)) {
      job.finish_order = ++last_finish_order_;
      return finished_.push_back(id);
    }
  }
  jobs_.erase(id);
  if (tails_.forget(id)) save(JobRecordKind::output, id);
  if (--submissions_.at(submission).kept > 0) return;
  submissions_.erase(submission);
  save(JobRecordKind::submission, submission);
}

void JobTable::clear() {
  for (auto& [id, job] : jobs_) {
    withdraw(job);
    save(JobRecordKind::job, id);
    if (tails_.find(id) != nullptr) save(JobRecordKind::output, id);
  }
  for (const auto& [id, group] : submissions_) {
    save(JobRecordKind::submission, id);
    const std::string& upload = group.record.spec.upload_name;
    if (group.unfinished > 0 && !upload.empty())
      effects_.emplace_back(DropUpload{upload, group.record.spec.owner});
  }
  for (const auto& [id, usage] : usage_) save(JobRecordKind::usage, {id});
  std::vector<JobEffect> effects = take_effects();
  *this = JobTable(options_);
  effects_ = std::move(effects);
}

std::optional<Time> JobTable::wake_at() const {
  return wakes_.empty() ? std::nullopt : std::optional(wakes_.begin()->first);
}

void JobTable::tick(Time now) {
  while (!wakes_.empty() && wakes_.begin()->first <= now) {
    auto found = jobs_.find(wakes_.extract(wakes_.begin()).value().second);
    if (found == jobs_.end()) continue;
    BatchJob& job = found->second;
    if (job.state == JobState::waiting) make_ready(job, now);
    for (std::uint32_t rank = 0; rank < job.places.size(); ++rank) {
      const TaskPlace& place = job.places[rank];
      if (!place.is_over() && place.give_up_at != 0 && place.give_up_at <= now)
        give_up_on(job, rank, "its agent did not come back", now);
    }
  }
  resolve_dependencies(now);
}

}  // namespace troupe::gcs
