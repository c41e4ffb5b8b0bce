#include "tools/client/job_views.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "core/base/labels.h"
#include "core/text/strings.h"
#include "core/text/units.h"
#include "tools/client/table.h"
#include "tools/client/use_views.h"
#include "tools/client/views.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;

template <class T>
ordered_json null_unless(bool is_present, const T& value) {
  return is_present ? ordered_json(value) : ordered_json();
}

ordered_json amount_json(double amount) {
  if (amount == std::floor(amount)) return static_cast<std::int64_t>(amount);
  return std::round(amount * Resources::kOne) / Resources::kOne;
}

std::string_view or_dash(std::string_view cell) { return cell.empty() ? "-" : cell; }

bool is_ended_program(const jobs::BatchJob& job) { return job.is_program && job.has_finished(); }

const char* state_name(const jobs::BatchJob& job) {
  return is_ended_program(job) ? kEndedProgramState : name_of(job.state);
}

std::string nodes_cell(const std::vector<std::string>& nodes) {
  constexpr std::size_t kMaxNames = 3;
  if (nodes.size() > kMaxNames) return fmt::format("{}+{}", nodes.front(), nodes.size() - 1);
  return nodes.empty() ? "-" : fmt::to_string(fmt::join(nodes, ","));
}

ordered_json attempt_json(const JobAttempt& attempt, const JobSpec& spec) {
  return {{"attempt", attempt.number},
          {"nodes", jobs::distinct_nodes(attempt.nodes)},
          {"started", attempt.started / 1000},
          {"ended", attempt.ended / 1000},
          {"cause", null_unless(attempt.cause != AttemptCause::none, name_of(attempt.cause))},
          {"status", null_unless(attempt.status >= 0, attempt.status)},
          {"message", attempt.message},
          {"node", attempt.failed_node},
          {"last_lines", attempt.last_lines},
          {"use", use_json(attempt, spec)}};
}

}  // namespace

std::string job_label(const jobs::BatchJob& job) {
  if (!job.is_in_array()) return std::to_string(job.id);
  return fmt::format("{} ({}_{})", job.id, job.submission, job.array_index);
}

double run_seconds(const jobs::BatchJob& job) { return static_cast<double>(job.run_ms) / 1000; }

jobs::JobIds dependencies_of(const JobSpec& spec) {
  jobs::JobIds ids;
  for (JobId id : spec.after) ids.push_back(id.value);
  return ids;
}

std::string summarize_states(const std::vector<std::uint32_t>& counts) {
  std::string out;
  for (JobState state : jobs::kJobStates) {
    std::uint32_t count = counts.at(static_cast<std::size_t>(state));
    if (count > 0) out += fmt::format("{}{} {}", out.empty() ? "" : ", ", count, name_of(state));
  }
  return out;
}

std::string summarize_states(const std::vector<jobs::BatchJob>& jobs) {
  std::vector<std::uint32_t> counts(std::size(jobs::kJobStates));
  for (const jobs::BatchJob& job : jobs) ++counts.at(static_cast<std::size_t>(job.state));
  return summarize_states(counts);
}

JobState state_of_array(const std::vector<std::uint32_t>& counts) {
  using enum JobState;
  for (JobState state : {running, stopping, waiting, failed, stopped})
    if (counts.at(static_cast<std::size_t>(state)) > 0) return state;
  return succeeded;
}

std::string note_of(const jobs::BatchJob& job) {
  if (job.state_counts.empty()) return job.reason;
  std::size_t total = std::accumulate(job.state_counts.begin(), job.state_counts.end(), std::size_t{0});
  std::string note = count_of(total, "job", "jobs") + ": " + summarize_states(job.state_counts);
  if (job.reason.empty()) return note;
  return fmt::format("{}; {}_{}: {}", note, job.submission, job.array_index, job.reason);
}

void JobListTable::add(const jobs::BatchJob& job) {
  const JobSpec& spec = *job.spec;
  if (std::exchange(submission_, job.submission) != job.submission) {
    age_ = show_age(job.submitted_ms / 1000);
    gpus_ = is_ended_program(job) ? "-" : fmt::format("{:g}", spec.total("gpu"));
  }
  if (!job.state_counts.empty()) {
    return table_.add_cells({std::to_string(job.submission), spec.name + "[*]",
                             name_of(state_of_array(job.state_counts)), "-", "-", age_, or_dash(spec.user),
                             spec.queue, gpus_, note_of(job)});
  }
  std::string name = spec.name;
  if (job.is_in_array()) name.append("[").append(std::to_string(job.array_index)).append("]");
  std::string command = job.is_program ? text::one_line(text::quoted_command(spec.command), 60) : "";
  table_.add_cells({std::to_string(job.id), name, state_name(job),
                    job.history.empty() ? "-" : nodes_cell(jobs::current_nodes(job)),
                    job.began_ms == 0 ? "-" : text::format_duration(run_seconds(job)), age_,
                    or_dash(spec.user), spec.queue, gpus_,
                    or_dash(job.reason.empty() ? command : job.reason)});
}

std::string job_table(const std::vector<jobs::BatchJob>& jobs) {
  JobListTable table;
  for (const jobs::BatchJob& job : jobs) table.add(job);
  return table.rows().text();
}

ordered_json job_summary_json(const jobs::BatchJob& job) {
  const JobSpec& spec = *job.spec;
  std::vector<std::string> nodes = jobs::current_nodes(job);
  ordered_json out = ordered_json::object();
  // Growing the object would copy its entries, which dominates the time of a long list.
  constexpr std::size_t kKeys = 24;
  out.get_ref<ordered_json::object_t&>().reserve(kKeys);
  out["job"] = job.id;
  out["name"] = spec.name;
  out["state"] = state_name(job);
  out["node"] = nodes.empty() ? "" : nodes.front();
  out["command"] = spec.command;
  out["status"] = null_unless(job.status >= 0, job.status);
  out["attempts"] = job.attempts;
  out["submitted"] = job.submitted_ms / 1000;
  out["began"] = job.began_ms / 1000;
  out["ended"] = job.ended_ms / 1000;
  out["note"] = job.reason;
  out["user"] = spec.user;
  out["queue"] = spec.queue;
  out["cpus"] = amount_json(spec.total("cpu"));
  out["gpus"] = amount_json(spec.total("gpu"));
  out["nodes"] = nodes;
  out["held"] = job.held;
  out["wait_reason"] = null_unless(job.wait_reason != WaitReason::none, name_of(job.wait_reason));
  out["restarts"] = std::max(job.starts, 1U) - 1;
  out["array"] = null_unless(job.is_in_array(), job.submission);
  out["array_index"] = null_unless(job.is_in_array(), job.array_index);
  out["time_limit"] = ordered_json(seconds_or_null(spec.time_limit));
  out["estimate"] = ordered_json(seconds_or_null(spec.estimate));
  out["kind"] = job.is_program ? "program" : "batch";
  return out;
}

ordered_json job_details_json(const jobs::BatchJob& job) {
  const JobSpec& spec = *job.spec;
  ordered_json resources = ordered_json::object();
  ordered_json labels = ordered_json::array();
  for (const auto& entry : spec.resources.all()) {
    if (is_label(entry.first)) {
      labels.push_back(entry.first);
    } else {
      resources[entry.first] = amount_json(spec.resources.amount(entry.first));
    }
  }
  ordered_json history = ordered_json::array();
  for (const JobAttempt& attempt : job.history) history.push_back(attempt_json(attempt, spec));
  ordered_json out = job_summary_json(job);
  out["run_time"] = run_seconds(job);
  out["workdir"] = spec.workdir;
  out["bundles"] = spec.nodes;
  out["resources"] = std::move(resources);
  out["labels"] = std::move(labels);
  out["launch"] = null_unless(spec.launch != JobLaunch::once, name_of(spec.launch));
  out["require_topology"] = null_unless(!spec.topology.required.empty(), spec.topology.required);
  out["prefer_topology"] = null_unless(!spec.topology.preferred.empty(), spec.topology.preferred);
  out["priority"] = spec.priority;
  out["preemptible"] = spec.preemptible;
  out["retries"] = spec.retries;
  out["output"] = spec.output;
  out["error"] = spec.error;
  out["after"] = dependencies_of(spec);
  out["use"] = history.empty() ? ordered_json() : history.back()["use"];
  out["history"] = std::move(history);
  return out;
}

std::string json_line(const ordered_json& value) { return text::dump_json(value) + "\n"; }

}  // namespace troupe::tools
