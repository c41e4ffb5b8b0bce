#include "tools/client/use_views.h"

#include <fmt/core.h>

#include <cmath>
#include <optional>

#include "core/text/units.h"

namespace troupe::tools {
namespace {

// Bundles without a task are for the job's actors.
double reserved_cpus(const JobAttempt& attempt, const JobSpec& spec) {
  return spec.resources.amount("cpu") * attempt.tasks;
}

std::optional<double> cpu_efficiency(const AttemptUse& use, const JobSpec& spec) {
  double reserved = spec.resources.amount("cpu") * static_cast<double>(use.task_time());
  if (reserved <= 0) return std::nullopt;
  return static_cast<double>(use.cpu_time()) / reserved;
}

std::optional<double> gpu_utilization(const AttemptUse& use) {
  if (use.gpu_measured_time <= 0) return std::nullopt;
  return use.gpu_busy_time / static_cast<double>(use.gpu_measured_time);
}

nlohmann::ordered_json rounded_or_null(std::optional<double> value) {
  return value ? nlohmann::ordered_json(std::round(*value * 1000) / 1000) : nlohmann::ordered_json();
}

std::string bytes_text(std::uint64_t bytes) { return text::format_size(static_cast<double>(bytes)); }

}  // namespace

UseTexts describe_use(const JobAttempt& attempt, const JobSpec& spec) {
  const AttemptUse& use = attempt.use;
  UseTexts texts;
  if (use.tasks.empty()) return texts;
  texts.cpu = text::format_duration(static_cast<double>(use.cpu_time()) / 1000);
  if (auto efficiency = cpu_efficiency(use, spec)) {
    double cpus = reserved_cpus(attempt, spec);
    texts.cpu += fmt::format(", {:.0f}% of {:g} {}", 100 * *efficiency, cpus, cpus == 1 ? "CPU" : "CPUs");
  }
  texts.memory =
      fmt::format("peak {}{}", bytes_text(use.peak_memory()), attempt.tasks > 1 ? " on one node" : "");
  if (double limit = spec.resources.amount("memory"); limit > 0)
    texts.memory += fmt::format(", {:.0f}% of {}", 100 * static_cast<double>(use.peak_memory()) / limit,
                                text::format_size(limit));
  if (attempt.ended == 0) texts.memory += ", now " + bytes_text(use.memory());
  if (auto utilization = gpu_utilization(use))
    texts.gpu =
        fmt::format("{:.0f}% busy, peak memory {}", 100 * *utilization, bytes_text(use.peak_gpu_memory));
  return texts;
}

nlohmann::ordered_json use_json(const JobAttempt& attempt, const JobSpec& spec) {
  using Json = nlohmann::ordered_json;
  const AttemptUse& use = attempt.use;
  if (use.tasks.empty()) return {};
  std::optional<double> utilization = gpu_utilization(use);
  return {{"cpu_seconds", static_cast<double>(use.cpu_time()) / 1000},
          {"cpu_efficiency", rounded_or_null(cpu_efficiency(use, spec))},
          {"memory", attempt.ended == 0 ? Json(use.memory()) : Json()},
          {"peak_memory", use.peak_memory()},
          {"gpu_utilization", rounded_or_null(utilization)},
          {"peak_gpu_memory", utilization ? Json(use.peak_gpu_memory) : Json()}};
}

nlohmann::ordered_json use_samples_json(const JobAttempt& attempt) {
  auto samples = nlohmann::ordered_json::array();
  for (const UseSample& sample : attempt.use.samples)
    samples.push_back(
        {sample.seconds, rounded_or_null(sample.cpus), std::uint64_t{sample.memory_mib} << 20,
         rounded_or_null(sample.gpu_busy >= 0 ? std::optional<double>(sample.gpu_busy) : std::nullopt)});
  return samples;
}

nlohmann::json query_current_use(HeadClient& client, const std::string& node) {
  constexpr std::uint32_t kMaxJobs = 1000;
  auto rows = nlohmann::json::array();
  jobs::JobFilter filter{.states = {JobState::running, JobState::stopping}, .node = node};
  if (jobs::count_jobs(client, filter) == 0) return rows;  // The head may be too old to list jobs.
  jobs::JobRange range{.limit = kMaxJobs, .newest_first = true, .details = true};
  for (const jobs::BatchJob& job : jobs::list_job_page(client, filter, range).jobs) {
    const JobAttempt& attempt = job.history.back();
    for (std::uint32_t rank = 0; rank < attempt.tasks; ++rank) {
      if (!node.empty() && attempt.nodes.at(rank) != node) continue;
      TaskUse use = rank < attempt.use.tasks.size() ? attempt.use.tasks[rank] : TaskUse();
      rows.push_back({{"job", job.id},
                      {"name", job.spec->name},
                      {"user", job.spec->user},
                      {"node", attempt.nodes.at(rank)},
                      {"cpu", use.cpus},
                      {"reserved_cpus", job.spec->resources.amount("cpu")},
                      {"memory", use.memory},
                      {"gpu", use.gpu_busy < 0 ? nlohmann::json() : nlohmann::json(use.gpu_busy)}});
    }
  }
  return rows;
}

}  // namespace troupe::tools
