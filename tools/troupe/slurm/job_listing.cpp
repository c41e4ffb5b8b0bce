#include "tools/troupe/slurm/job_listing.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/environment.h"
#include "core/auth/login.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr SlurmState kPending{"PENDING", "PD"}, kRunning{"RUNNING", "R"}, kCompleting{"COMPLETING", "CG"},
    kCompleted{"COMPLETED", "CD"}, kCancelled{"CANCELLED", "CA"}, kFailedJob{"FAILED", "F"},
    kTimeout{"TIMEOUT", "TO"}, kOutOfMemory{"OUT_OF_MEMORY", "OOM"}, kNodeFail{"NODE_FAIL", "NF"},
    kPreempted{"PREEMPTED", "PR"};
// Scripts also ask for the states that no job of Troupe has.
constexpr SlurmState kSlurmStates[] = {kPending,
                                       kRunning,
                                       kCompleting,
                                       kCompleted,
                                       kCancelled,
                                       kFailedJob,
                                       kTimeout,
                                       kOutOfMemory,
                                       kNodeFail,
                                       kPreempted,
                                       {"BOOT_FAIL", "BF"},
                                       {"CONFIGURING", "CF"},
                                       {"DEADLINE", "DL"},
                                       {"REQUEUED", "RQ"},
                                       {"RESIZING", "RS"},
                                       {"SPECIAL_EXIT", "SE"},
                                       {"STOPPED", "ST"},
                                       {"SUSPENDED", "S"}};

// Returns the full names, or none for "all".
std::vector<std::string> state_names(const std::vector<std::string>& given) {
  std::vector<std::string> names;
  for (const std::string& word : given) {
    std::string wanted = text::lowercase(word);
    if (wanted == "all") return {};
    const auto* found = std::ranges::find_if(kSlurmStates, [&](const SlurmState& state) {
      return wanted == text::lowercase(state.name) || wanted == text::lowercase(state.code);
    });
    if (found == std::end(kSlurmStates))
      GivenOption{"--states", word}.refuse("states such as PENDING, R or all");
    names.emplace_back(found->name);
  }
  return names;
}

struct JobsOfId {
  std::string given;
  std::vector<std::uint32_t> indexes = {};  // If it is empty, all jobs of an array are meant.
  bool is_found = false;
};

std::multimap<std::uint64_t, JobsOfId> parse_ids(const std::vector<std::string>& ids) {
  std::multimap<std::uint64_t, JobsOfId> parsed;
  for (const std::string& id : ids) {
    std::size_t bracket = id.ends_with(']') ? id.find("_[") : std::string::npos;
    std::optional<jobs::JobName> name = jobs::try_parse_job_name(id.substr(0, bracket));
    JobsOfId wanted{id};
    if (name && bracket != std::string::npos) {
      auto array = jobs::parse_array_spec(id.substr(bracket + 2, id.size() - bracket - 3));
      if (array && !name->index)
        wanted.indexes = array->indexes;
      else
        name.reset();
    }
    if (!name) GivenOption{"job", id}.refuse("an ID such as 7, 7_3 or 7_[1-5]");
    if (name->index) wanted.indexes = {*name->index};
    parsed.emplace(name->id, std::move(wanted));
  }
  return parsed;
}

// The head refuses a list that has an unknown ID, so this divides it until the known ones are found.
std::vector<jobs::BatchJob> list_known_jobs(HeadClient& client, jobs::JobFilter filter, bool details) {
  std::map<std::uint64_t, jobs::BatchJob> found;
  for (std::vector<jobs::JobIds> parts = {filter.ids}; !parts.empty();) {
    filter.ids = std::move(parts.back());
    parts.pop_back();
    try {
      std::vector<jobs::BatchJob> listed = jobs::list_batch_jobs(client, filter, details);
      if (parts.empty() && found.empty()) return listed;
      for (jobs::BatchJob& job : listed) found.emplace(job.id, std::move(job));
    } catch (const HeadFailed& failure) {
      if (failure.kind() != ErrorKind::not_found) throw;
      if (filter.ids.size() < 2) continue;
      auto middle = filter.ids.begin() + static_cast<std::ptrdiff_t>(filter.ids.size() / 2);
      parts.emplace_back(filter.ids.begin(), middle);
      parts.emplace_back(middle, filter.ids.end());
    }
  }
  std::vector<jobs::BatchJob> all;
  all.reserve(found.size());
  for (auto& [id, job] : found) all.push_back(std::move(job));
  return all;
}

// Notes which of the IDs name the job.
bool match_ids(std::multimap<std::uint64_t, JobsOfId>& ids, const jobs::BatchJob& job) {
  bool is_named = false;
  for (std::uint64_t id : {job.id, job.submission}) {
    for (auto [entry, end] = ids.equal_range(id); entry != end; ++entry) {
      const std::vector<std::uint32_t>& indexes = entry->second.indexes;
      bool has_index =
          id != job.id && std::ranges::binary_search(indexes, static_cast<std::uint32_t>(job.array_index));
      if (indexes.empty() || has_index) is_named = entry->second.is_found = true;
    }
  }
  return is_named;
}

std::string compress_indexes(const std::vector<std::uint32_t>& indexes) {
  std::vector<std::string> ranges;
  for (std::size_t first = 0, last = 0; first < indexes.size(); first = ++last) {
    while (last + 1 < indexes.size() && indexes[last + 1] == indexes[last] + 1) ++last;
    ranges.push_back(first == last ? std::to_string(indexes[first])
                                   : fmt::format("{}-{}", indexes[first], indexes[last]));
  }
  return fmt::to_string(fmt::join(ranges, ","));
}

const char* pending_reason(WaitReason reason) {
  switch (reason) {
    case WaitReason::held:
      return "JobHeldUser";
    case WaitReason::dependency:
      return "Dependency";
    case WaitReason::array_limit:
      return "JobArrayTaskLimit";
    case WaitReason::retry_delay:
    case WaitReason::begin_time:
      return "BeginTime";
    case WaitReason::resources:
    case WaitReason::new_nodes:
      return "Resources";
    case WaitReason::queue_limit:
      return "QOSResourceLimit";
    case WaitReason::unusable_nodes:
      return "ReqNodeNotAvail";
    case WaitReason::infeasible:
      return "BadConstraints";
    default:
      return "None";
  }
}

}  // namespace

SlurmState state_of(const jobs::BatchJob& job) {
  // A job without an attempt has failed through a dependency or was killed, which Slurm calls cancelled.
  AttemptCause cause = job.history.empty() ? AttemptCause::killed : job.history.back().cause;
  if (job.state == JobState::waiting) return kPending;
  if (job.state == JobState::running && cause == AttemptCause::none) return kRunning;
  if (!job.has_finished()) return kCompleting;
  if (job.state == JobState::succeeded) return kCompleted;
  if (job.state == JobState::stopped) return kCancelled;
  switch (cause) {
    case AttemptCause::killed:
      return kCancelled;
    case AttemptCause::time_limit:
      return kTimeout;
    case AttemptCause::out_of_memory:
      return kOutOfMemory;
    case AttemptCause::node_lost:
      return kNodeFail;
    case AttemptCause::preempted:
    case AttemptCause::drained:
    case AttemptCause::overran:
      return kPreempted;
    default:
      return kFailedJob;
  }
}

std::string own_user() { return login_of(jobs::current_user()); }

JobQuery read_job_query(const CommandLine& line) {
  JobQuery query{.users = line.list("--user"),
                 .partitions = line.list("--partition"),
                 .names = line.list("--name"),
                 .nodes = line.hosts("--nodelist"),
                 .states = line.list("--states")};
  // The user's name in the cluster may differ from that of the account.
  if (std::ranges::count(query.users, environment_value("USER")) > 0 &&
      own_user() != environment_value("USER"))
    query.users.push_back(own_user());
  if (line.has("--me")) query.users = {own_user()};
  return query;
}

FoundJobs find_jobs(jobs::JobSession& session, const JobQuery& query) {
  std::multimap<std::uint64_t, JobsOfId> ids = parse_ids(query.ids);
  const std::vector<std::string> states = state_names(query.states);
  jobs::JobFilter filter;
  for (const auto& [id, wanted] : ids) filter.ids.push_back(id);
  // With IDs, all filtering happens here, so that a job that does not match still counts as known.
  if (ids.empty()) {
    if (query.users.size() == 1) filter.user = query.users.front();
    if (query.names.size() == 1) filter.name = query.names.front();
    if (query.only_unfinished) filter.states = {JobState::waiting, JobState::running, JobState::stopping};
  }
  FoundJobs found;
  found.jobs =
      session.retry([&](HeadClient& client) { return list_known_jobs(client, filter, query.details); });
  auto allows = [](const std::vector<std::string>& wanted, std::string_view value) {
    return wanted.empty() || std::ranges::count(wanted, value) > 0;
  };
  auto allows_node = [&](const std::string& node) { return allows(query.nodes, node); };
  std::erase_if(found.jobs, [&](const jobs::BatchJob& job) {
    if (!ids.empty() && !match_ids(ids, job)) return true;
    return (query.only_unfinished && job.has_finished()) || !allows(states, state_of(job).name) ||
           !allows(query.users, login_of(job.spec->user)) || !allows(query.partitions, job.spec->queue) ||
           !allows(query.names, job.spec->name) ||
           (!query.nodes.empty() && std::ranges::none_of(jobs::current_nodes(job), allows_node));
  });
  for (const auto& [id, wanted] : ids)
    if (!wanted.is_found) found.unknown_ids.push_back(wanted.given);
  return found;
}

std::vector<JobLine> make_lines(const std::vector<jobs::BatchJob>& jobs, bool merges_arrays) {
  using namespace std::chrono;
  std::int64_t now = duration_cast<milliseconds>(system_clock::now().time_since_epoch()).count();
  std::vector<JobLine> lines;
  std::map<std::pair<std::uint64_t, bool>, std::size_t> pending;  // By array, and whether the jobs are held.
  for (const jobs::BatchJob& job : jobs) {
    std::size_t line = lines.size();
    if (merges_arrays && job.is_in_array() && job.state == JobState::waiting && job.starts == 0)
      line = pending.try_emplace({job.submission, job.held}, line).first->second;
    if (line == lines.size()) lines.push_back({&job, now});
    if (job.is_in_array()) lines[line].indexes.push_back(static_cast<std::uint32_t>(job.array_index));
  }
  return lines;
}

const JobAttempt* JobLine::attempt() const {
  return job->state == JobState::waiting || job->history.empty() ? nullptr : &job->history.back();
}

std::string JobLine::id() const {
  if (indexes.empty()) return std::to_string(job->id);
  if (indexes.size() == 1) return fmt::format("{}_{}", job->submission, indexes.front());
  return fmt::format("{}_[{}]", job->submission, array_indexes());
}

std::string JobLine::array_indexes() const {
  bool shows_limit = indexes.size() > 1 && spec().array_limit > 0;
  return compress_indexes(indexes) + (shows_limit ? fmt::format("%{}", spec().array_limit) : "");
}

std::string JobLine::user() const { return login_of(spec().user); }

std::string JobLine::nodes() const {
  std::vector<std::string> names = jobs::current_nodes(*job);
  if (is_batch_step && !names.empty()) names.resize(1);
  return slurm::compress_hostlist(names);
}

std::string JobLine::reason() const {
  std::string_view state = state_of(*job).name;
  if (state == kPending.name) return pending_reason(job->wait_reason);
  if (state == kFailedJob.name) return "NonZeroExitCode";
  if (state == kTimeout.name) return "TimeLimit";
  if (state == kOutOfMemory.name) return "OutOfMemory";
  return state == kNodeFail.name ? "NodeDown" : "None";
}

std::string JobLine::dependencies() const {
  if (job->state != JobState::waiting || job->starts > 0) return "";
  std::vector<std::string> items;
  for (JobId id : spec().after) items.push_back(fmt::format("afterok:{}", id.value));
  for (JobId id : spec().after_any) items.push_back(fmt::format("afterany:{}", id.value));
  for (JobId id : spec().after_failure) items.push_back(fmt::format("afternotok:{}", id.value));
  return fmt::to_string(fmt::join(items, ","));
}

std::string JobLine::command() const {
  return spec().is_slurm_script || spec().command.empty() ? spec().script_path : spec().command.front();
}

std::string JobLine::workdir() const {
  const std::string& path = spec().workdir;
  return path.size() > 1 && path.ends_with('/') ? path.substr(0, path.size() - 1) : path;
}

std::string JobLine::output_file(bool is_error) const {
  const std::string& pattern = is_error && !spec().error.empty() ? spec().error : spec().output;
  std::string path;
  for (const jobs::FilePatternPart& part : jobs::split_file_pattern(pattern)) {
    std::int64_t number = part.letter == 'a' ? job->array_index : 0;
    if (part.letter == 'j' || part.letter == 'A')
      number = static_cast<std::int64_t>(part.letter == 'j' ? job->id : job->submission);
    if (!part.text.empty())
      path += part.text;
    else if (part.letter == 'N')
      path += attempt() != nullptr ? attempt()->nodes.front() : "%N";
    else
      path += fmt::format("{:0{}}", number, std::max<std::size_t>(part.width, 1));
  }
  return path;
}

std::string JobLine::exit_code() const {
  std::string_view state = state_of(*job).name;
  if (state == kOutOfMemory.name) return "0:125";
  return fmt::format("{}:0", state == kFailedJob.name ? std::max(job->status, 1) : 0);
}

std::uint32_t JobLine::restarts() const { return attempt() == nullptr ? job->starts : job->starts - 1; }

std::int64_t JobLine::cpus() const {
  return static_cast<std::int64_t>(
      std::ceil(spec().resources.amount("cpu") * (is_batch_step ? 1 : spec().nodes)));
}

std::int64_t JobLine::start() const { return attempt() == nullptr ? 0 : attempt()->started; }

std::int64_t JobLine::expected_end() const {
  if (job->has_finished()) return job->ended_ms;
  return start() == 0 || spec().time_limit == 0 ? 0 : start() + spec().time_limit;
}

std::int64_t JobLine::elapsed() const {
  if (attempt() == nullptr) return 0;
  return std::max<std::int64_t>((attempt()->ended != 0 ? attempt()->ended : now) - start(), 0);
}

}  // namespace troupe::tools::slurm_commands
