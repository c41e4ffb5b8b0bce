#include "tools/troupe/client/job_views.h"

#include <fmt/core.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <csignal>
#include <set>

#include "core/base/labels.h"
#include "core/text/units.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/client/views.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;

template <class Enum, std::size_t N>
const char* enum_name(const char* const (&names)[N], Enum value) {
  auto index = static_cast<std::size_t>(value);
  return index < N ? names[index] : "unknown";
}

template <class T>
ordered_json null_unless(bool is_present, const T& value) {
  return is_present ? ordered_json(value) : ordered_json();
}

ordered_json amount_json(double amount) {
  if (amount == std::floor(amount)) return static_cast<std::int64_t>(amount);
  return std::round(amount * Resources::kOne) / Resources::kOne;
}

std::string or_dash(const std::string& cell) { return cell.empty() ? "-" : cell; }

std::string nodes_cell(const std::vector<std::string>& nodes) {
  constexpr std::size_t kMaxNames = 3;
  if (nodes.size() > kMaxNames) return fmt::format("{}+{}", nodes.front(), nodes.size() - 1);
  return or_dash(fmt::to_string(fmt::join(nodes, ",")));
}

ordered_json attempt_json(const JobAttempt& attempt) {
  return {
      {"attempt", attempt.number},
      {"nodes", distinct_nodes(attempt.nodes)},
      {"started", attempt.started_ms / 1000},
      {"ended", attempt.ended_ms / 1000},
      {"cause", null_unless(attempt.cause != wire::AttemptCause::NONE, attempt_cause_name(attempt.cause))},
      {"status", null_unless(attempt.status >= 0, attempt.status)},
      {"message", attempt.message},
      {"node", attempt.failed_node},
      {"last_lines", attempt.last_lines}};
}

}  // namespace

const char* job_state_name(JobState state) {
  static constexpr const char* kNames[] = {"waiting",   "running", "stopping",
                                           "succeeded", "failed",  "stopped"};
  return enum_name(kNames, state);
}

const char* launch_name(wire::JobLaunch launch) {
  static constexpr const char* kNames[] = {"once", "node", "gpu"};
  return enum_name(kNames, launch);
}

const char* attempt_cause_name(wire::AttemptCause cause) {
  static constexpr const char* kNames[] = {"running",   "exited",  "time_limit",      "out_of_memory",
                                           "node_lost", "stopped", "not_started",     "killed",
                                           "preempted", "drained", "overran_estimate"};
  return enum_name(kNames, cause);
}

std::string job_label(const BatchJob& job) {
  if (!job.is_in_array()) return std::to_string(job.id);
  return fmt::format("{} ({}_{})", job.id, job.submission, job.array_index);
}

std::vector<std::string> distinct_nodes(const std::vector<std::string>& nodes) {
  std::set<std::string_view> seen;
  std::vector<std::string> out;
  for (const std::string& node : nodes)
    if (seen.insert(node).second) out.push_back(node);
  return out;
}

std::vector<std::string> current_nodes(const BatchJob& job) {
  if (job.state == JobState::WAITING || job.history.empty()) return {};
  return distinct_nodes(job.history.back().nodes);
}

double run_seconds(const BatchJob& job) { return static_cast<double>(job.run_ms) / 1000; }

std::string quoted_command(const std::vector<std::string>& command) {
  auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("%+,-./:=@_").find(static_cast<char>(c)) != std::string_view::npos;
  };
  std::string out;
  for (const std::string& word : command) {
    if (!out.empty()) out += ' ';
    if (!word.empty() && std::ranges::all_of(word, is_plain)) {
      out += word;
      continue;
    }
    out += '\'';
    for (char c : word) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    out += '\'';
  }
  return out;
}

std::string summarize_states(const std::vector<BatchJob>& jobs) {
  std::string out;
  for (JobState state : kJobStates) {
    auto count = std::ranges::count(jobs, state, &BatchJob::state);
    if (count > 0) out += fmt::format("{}{} {}", out.empty() ? "" : ", ", count, job_state_name(state));
  }
  return out;
}

std::string job_table(const std::vector<BatchJob>& jobs) {
  Table table({"JOB", "NAME", "STATE", "NODE", "TIME", "SUBMITTED", "USER", "QUEUE", "GPUS", "NOTE"});
  for (const BatchJob& job : jobs) {
    const JobSpec& spec = *job.spec;
    table.add({std::to_string(job.id),
               job.is_in_array() ? fmt::format("{}[{}]", spec.name, job.array_index) : spec.name,
               job_state_name(job.state), nodes_cell(current_nodes(job)),
               job.began_ms == 0 ? "-" : text::format_duration(run_seconds(job)),
               show_age(job.submitted_ms / 1000), or_dash(spec.user), spec.queue,
               fmt::format("{:g}", spec.total("gpu")), or_dash(job.reason)});
  }
  return table.text();
}

ordered_json job_summary_json(const BatchJob& job) {
  const JobSpec& spec = *job.spec;
  std::vector<std::string> nodes = current_nodes(job);
  ordered_json out = ordered_json::object();
  // Growing the object would copy its entries, which dominates the time of a long list.
  constexpr std::size_t kKeys = 22;
  out.get_ref<ordered_json::object_t&>().reserve(kKeys);
  out["job"] = job.id;
  out["name"] = spec.name;
  out["state"] = job_state_name(job.state);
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
  out["restarts"] = std::max(job.starts, 1U) - 1;
  out["array"] = null_unless(job.is_in_array(), job.submission);
  out["array_index"] = null_unless(job.is_in_array(), job.array_index);
  out["time_limit"] = ordered_json(seconds_or_null(spec.time_limit_ms));
  out["estimate"] = ordered_json(seconds_or_null(spec.estimate_ms));
  return out;
}

ordered_json job_details_json(const BatchJob& job) {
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
  for (const JobAttempt& attempt : job.history) history.push_back(attempt_json(attempt));
  ordered_json out = job_summary_json(job);
  out["run_time"] = run_seconds(job);
  out["workdir"] = spec.workdir;
  out["bundles"] = spec.nodes;
  out["resources"] = std::move(resources);
  out["labels"] = std::move(labels);
  out["launch"] = null_unless(spec.launch != wire::JobLaunch::ONCE, launch_name(spec.launch));
  out["require_topology"] = null_unless(!spec.topology.required.empty(), spec.topology.required);
  out["prefer_topology"] = null_unless(!spec.topology.preferred.empty(), spec.topology.preferred);
  out["priority"] = spec.priority;
  out["preemptible"] = spec.preemptible;
  out["retries"] = spec.retries;
  out["output"] = spec.output;
  out["error"] = spec.error;
  out["after"] = spec.after;
  out["history"] = std::move(history);
  return out;
}

std::string json_line(const ordered_json& value) {
  return value.dump(-1, ' ', false, ordered_json::error_handler_t::replace) + "\n";
}

void write_output(std::FILE* stream, std::string_view bytes) {
  std::fflush(stream);
  int fd = ::fileno(stream);
  while (!bytes.empty()) {
    ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {
      pollfd writable{fd, POLLOUT, 0};
      ::poll(&writable, 1, -1);
    } else if (int number = errno; number != EINTR) {
      if (number == EPIPE) {
        std::signal(SIGPIPE, SIG_DFL);
        std::raise(SIGPIPE);
      }
      throw Failed(system_error(number, "cannot write the output"));
    }
  }
}

}  // namespace troupe::tools
