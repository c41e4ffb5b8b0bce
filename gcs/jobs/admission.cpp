#include "gcs/jobs/admission.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/text/units.h"
#include "gcs/queue/bundle_bytes.h"

namespace troupe::gcs {
namespace {

constexpr std::uint32_t kMaxJobNodes = 20'000;
constexpr std::size_t kMaxJobNameBytes = 256;
constexpr std::size_t kMaxJobCommentBytes = 4096;
constexpr std::size_t kMaxSpecBytes = std::size_t{2} << 20;  // This is also the usual limit of execve.
constexpr std::size_t kMaxArrayBundles = 1'000'000;
constexpr Time kMaxJobDuration = Time{100} * 365 * 24 * 3'600'000;

Error invalid_job(std::string message) { return {ErrorKind::invalid_argument, std::move(message)}; }

}  // namespace

Result<void> check_submission(const JobSpec& spec, const std::vector<std::uint32_t>& array_indexes) {
  if (spec.command.empty() && !spec.interactive) return invalid_job("the job has no command");
  if (spec.name.size() > kMaxJobNameBytes)
    return invalid_job(
        fmt::format("name must be at most {} bytes, got {}", kMaxJobNameBytes, spec.name.size()));
  if (spec.comment.size() > kMaxJobCommentBytes)
    return invalid_job(
        fmt::format("comment must be at most {} bytes, got {}", kMaxJobCommentBytes, spec.comment.size()));
  if (spec.nodes == 0 || spec.nodes > kMaxJobNodes)
    return invalid_job(fmt::format("nodes must be between 1 and {}, got {}", kMaxJobNodes, spec.nodes));
  if (array_indexes.size() > kMaxArraySize)
    return invalid_job(
        fmt::format("an array can have at most {} jobs, got {}", kMaxArraySize, array_indexes.size()));
  if (std::size_t bundles = array_indexes.size() * spec.nodes; bundles > kMaxArrayBundles)
    return invalid_job(fmt::format("the array's size times its nodes must be at most {}, got {}",
                                   kMaxArrayBundles, bundles));
  std::size_t job_bytes = bundle_bytes(spec.resources, spec.nodes);
  if (job_bytes > kMaxBundleBytes) return too_many_bundle_bytes(job_bytes);
  if (std::size_t array_bytes = job_bytes * array_indexes.size(); array_bytes > kMaxArrayBundleBytes)
    return invalid_job(
        fmt::format("the resources and labels of all jobs of the array must take at most {}MiB, got {} "
                    "bytes; use a smaller array, or fewer or shorter names",
                    kMaxArrayBundleBytes >> 20, array_bytes));
  for (Time time : {spec.estimate, spec.time_limit, spec.grace}) {
    if (time < 0 || time > kMaxJobDuration)
      return invalid_job(fmt::format("the job's durations must be between 0 and 100 years, got {}ms", time));
  }
  std::size_t bytes = 0;
  for (const auto* words : {&spec.command, &spec.environment})
    for (const std::string& word : *words) bytes += word.size() + 1;
  if (bytes > kMaxSpecBytes)
    return invalid_job(fmt::format("the command and the environment must be at most 2MiB together, got {}",
                                   text::format_size(static_cast<double>(bytes))));
  return {};
}

Result<void> apply_bounds(JobSpec& spec, const QueueBounds& bounds) {
  auto refuse = [](const char* field, Time max, const std::string& queue, Time asked) {
    return invalid_job(fmt::format("the {} must be at most {}, the maximum of queue {}, got {}", field,
                                   text::format_limit(std::chrono::milliseconds(max)), queue,
                                   text::format_limit(std::chrono::milliseconds(asked))));
  };
  if (spec.time_limit == 0) spec.time_limit = bounds.default_time_limit;
  if (bounds.max_time_limit > 0 && spec.time_limit > bounds.max_time_limit)
    return refuse("time limit", bounds.max_time_limit, bounds.time_queue, spec.time_limit);
  if (spec.grace == JobSpec().grace) spec.grace = bounds.bounded_grace(spec.grace);
  if (spec.grace != bounds.bounded_grace(spec.grace))
    return refuse("grace period", bounds.max_grace_period, bounds.grace_queue, spec.grace);
  return bounds.complete(spec.resources);
}

}  // namespace troupe::gcs
