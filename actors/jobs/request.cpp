#include "actors/jobs/request.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>

#include "core/base/labels.h"
#include "tools/troupe/command.h"
#include "actors/jobs/environment.h"
#include "actors/jobs/slurm_hints.h"

namespace troupe::tools {
namespace {

constexpr double kMinMemory = 1 << 20;

// No message contains a value, because it may be a secret.
std::vector<std::string> explicit_variables(const std::vector<std::string>& entries) {
  std::vector<std::string> out;
  bool sets_gpus = false;
  for (const std::string& entry : entries) {
    std::string name = entry.substr(0, entry.find('='));
    if (name.empty()) throw UsageError("--env: expected NAME=VALUE or NAME, got an empty name");
    sets_gpus |= name == "CUDA_VISIBLE_DEVICES";
    if (name != entry) {
      out.push_back(entry);
      continue;
    }
    const char* value = std::getenv(name.c_str());
    if (value == nullptr)
      throw UsageError(
          fmt::format("--env: expected NAME=VALUE or the name of a variable that is set, got \"{}\"", name));
    out.push_back(name + "=" + value);
  }
  if (sets_gpus)
    std::fputs(
        "warning: on a node with GPUs, the node's assignment overrides CUDA_VISIBLE_DEVICES; use --gpus to "
        "request GPUs\n",
        stderr);
  return out;
}

void reserve_amount(JobSpec& spec, const std::string& name, double amount) {
  if (auto done = spec.resources.set(name, amount); !done) throw Failed(done.error());
}

void reserve_custom(JobSpec& spec, const std::string& entry) {
  std::size_t equals = entry.find('=');
  const char* end = entry.data() + entry.size();
  double amount = -1;
  bool is_valid = equals != 0 && equals != std::string::npos &&
                  std::from_chars(entry.data() + equals + 1, end, amount).ptr == end && amount >= 0;
  if (!is_valid)
    throw UsageError(fmt::format(
        "--resource: expected NAME=AMOUNT with an amount >= 0, such as tpu=2, got \"{}\"", entry));
  std::string name = entry.substr(0, equals);
  if (name == "cpu" || name == "gpu" || name == "memory")
    throw UsageError(fmt::format(
        "--resource: expected a custom resource, got \"{}\"; use --cpus, --gpus or --memory", entry));
  reserve_amount(spec, name, amount);
}

void reserve_all(JobSpec& spec, const JobPlan& plan) {
  reserve_amount(spec, "cpu", plan.cpus);
  reserve_amount(spec, "gpu", plan.gpus);
  reserve_amount(spec, "memory", plan.memory);
  for (const std::string& entry : plan.resources) reserve_custom(spec, entry);
  for (const std::string& label : plan.labels) {
    if (std::string fault = fault_of_label(label); !fault.empty()) throw UsageError("--label: " + fault);
    require_label(spec, label);
  }
  if (plan.node.empty()) return;
  if (plan.nodes > 1)
    throw UsageError(fmt::format("--nodes must be 1 when --node is set, got {}", plan.nodes));
  require_label(spec, name_label(plan.node));
}

// Expands %x and %u, and leaves the other patterns to the node.
std::string output_pattern(const char* option, const std::string& path, const JobSpec& spec, bool is_array) {
  if (path.empty() || path == "/dev/null") return path;
  std::string pattern;
  bool differs_by_job = false;
  for (std::size_t at = 0; at < path.size(); ++at) {
    if (path[at] != '%') {
      pattern += path[at];
      continue;
    }
    std::size_t start = at;
    std::size_t length = output_pattern_length(std::string_view(path).substr(start));
    if (length == 0)
      throw UsageError(fmt::format(
          "{}: expected only the patterns %j, %A, %a, %n, %N, %x, %u and %%, got \"{}\"", option, path));
    at += length - 1;
    char letter = path[at];
    differs_by_job |= letter == 'j' || letter == 'a';
    if (letter == 'x' || letter == 'u') {
      std::string name = letter == 'x' ? spec.name : spec.user.substr(0, spec.user.find('@'));
      std::ranges::replace(name, '/', '_');
      pattern += escape_percent(name);
    } else {
      pattern += path.substr(start, length);
    }
  }
  if (is_array && !differs_by_job)
    throw UsageError(
        fmt::format("{}: the file name of an array must contain %j or %a, got \"{}\"", option, path));
  return (std::filesystem::path(escape_percent(spec.workdir)) / pattern).string();
}

wire::JobLaunch launch_mode(const std::string& name) {
  if (name.empty()) return wire::JobLaunch::ONCE;
  return name == "gpu" ? wire::JobLaunch::GPU : wire::JobLaunch::NODE;
}

}  // namespace

std::string escape_percent(const std::string& text) {
  std::string escaped;
  for (char c : text) escaped.append(c == '%' ? 2 : 1, c);
  return escaped;
}

JobSpec make_job_spec(const JobPlan& plan) {
  namespace fs = std::filesystem;
  JobSpec spec{.name = plan.name,
               .command = plan.command,
               .workdir = fs::absolute(plan.workdir.empty() ? "." : plan.workdir).lexically_normal().string(),
               .nodes = plan.nodes,
               .launch = launch_mode(plan.launch),
               .queue = plan.queue,
               .priority = plan.priority,
               .retries = plan.retries,
               .preemptible = plan.preemptible};
  spec.topology = {plan.required_topology, plan.preferred_topology,
                   plan.topology_wait ? plan.topology_wait->count() : 0};
  if (plan.estimate) spec.estimate_ms = plan.estimate->count();
  if (plan.time_limit) spec.time_limit_ms = plan.time_limit->count();
  if (plan.grace_period) spec.grace_ms = plan.grace_period->count();
  inherit_environment(spec, explicit_variables(plan.environment));
  reserve_all(spec, plan);
  spec.output = output_pattern("--output", plan.output, spec, !plan.array.empty());
  spec.error = output_pattern("--error", plan.error, spec, !plan.array.empty());
  if (std::error_code ignored; plan.uploads && !fs::is_directory(spec.workdir, ignored))
    throw Failed(fmt::format("cannot upload the working directory {}: no such directory", spec.workdir));
  return spec;
}

bool memory_lacks_unit(double bytes) { return bytes > 0 && bytes < kMinMemory; }

std::string describe_missing_unit(const char* field, double bytes) {
  return fmt::format("{0}: expected 0 or at least 1MiB, got {1:.0f} bytes; add a unit, as in {1:.0f}MiB",
                     field, bytes);
}

}  // namespace troupe::tools
