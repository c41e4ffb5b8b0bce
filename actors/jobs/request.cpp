#include "actors/jobs/request.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>

#include "actors/jobs/begin_time.h"
#include "actors/jobs/environment.h"
#include "core/auth/login.h"
#include "core/base/labels.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::jobs {
namespace {

constexpr double kMinMemory = 1 << 20;
// The job's actors can request its labels too, so a bundle reserves plenty of each.
constexpr std::int64_t kLabelAmount = 10'000;

// No message contains a value, because it may be a secret.
std::vector<std::string> explicit_variables(const std::vector<std::string>& entries) {
  std::vector<std::string> out;
  bool sets_gpus = false;
  for (const std::string& entry : entries) {
    std::string name = entry.substr(0, entry.find('='));
    if (name.empty()) throw InvalidOption("--env: expected NAME=VALUE or NAME, got an empty name");
    sets_gpus |= name == "CUDA_VISIBLE_DEVICES";
    if (name != entry) {
      out.push_back(entry);
      continue;
    }
    const char* value = std::getenv(name.c_str());
    if (value == nullptr)
      throw InvalidOption(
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

void reserve_custom(JobSpec& spec, const std::string& entry) {
  std::size_t equals = entry.find('=');
  const char* end = entry.data() + entry.size();
  double amount = -1;
  bool is_valid = equals != 0 && equals != std::string::npos &&
                  std::from_chars(entry.data() + equals + 1, end, amount).ptr == end && amount >= 0;
  if (!is_valid)
    throw InvalidOption(fmt::format(
        "--resource: expected NAME=AMOUNT with an amount >= 0, such as tpu=2, got \"{}\"", entry));
  std::string name = entry.substr(0, equals);
  if (name == "cpu" || name == "gpu" || name == "memory")
    throw InvalidOption(fmt::format(
        "--resource: expected a custom resource, got \"{}\"; use --cpus, --gpus or --memory", entry));
  checked(spec.resources.set(name, amount));
}

void reserve_all(JobSpec& spec, const JobRequest& request) {
  checked(spec.resources.set("cpu", request.cpus));
  checked(spec.resources.set("gpu", request.gpus));
  if (request.gpus > 1 && request.cpus < request.gpus)
    fmt::print(stderr,
               "warning: the job is limited to {} CPUs for its {} GPUs, and each process that waits for a "
               "GPU keeps a CPU busy; raise --cpus\n",
               request.cpus, request.gpus);
  if (memory_lacks_unit(request.memory))
    throw InvalidOption(describe_missing_unit("--memory", request.memory));
  checked(spec.resources.set("memory", request.memory));
  for (const std::string& entry : request.resources) reserve_custom(spec, entry);
  for (const std::string& label : request.labels) {
    if (std::string fault = fault_of_label(label); !fault.empty()) throw InvalidOption("--label: " + fault);
    require_label(spec, label);
  }
  if (request.node.empty()) return;
  if (request.nodes > 1)
    throw InvalidOption(fmt::format("--nodes must be 1 when --node is set, got {}", request.nodes));
  require_label(spec, name_label(request.node));
}

// Returns the length of the file name pattern at the start of `text` (a %), or 0 if it is unsupported.
std::size_t output_pattern_length(std::string_view text) {
  bool is_padded = text.size() > 1 && text[1] >= '0' && text[1] <= '9';
  std::size_t last = is_padded ? 2 : 1;
  return text.find_first_of(is_padded ? "jAan" : "jAanNxu%", last) == last ? last + 1 : 0;
}

// Expands %x and %u, and leaves the other patterns to the node.
std::string output_pattern(const char* option, const std::string& path, const JobSpec& spec, bool is_array,
                           SharedOutput shared) {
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
      throw InvalidOption(fmt::format(
          "{}: expected only the patterns %j, %A, %a, %n, %N, %x, %u and %%, got \"{}\"", option, path));
    at += length - 1;
    char letter = path[at];
    differs_by_job |= letter == 'j' || letter == 'a';
    if (letter == 'x' || letter == 'u') {
      std::string name = letter == 'x' ? spec.name : login_of(spec.user);
      std::ranges::replace(name, '/', '_');
      pattern += escape_percent(name);
    } else {
      pattern += path.substr(start, length);
    }
  }
  if (is_array && !differs_by_job && shared == SharedOutput::refuse)
    throw InvalidOption(
        fmt::format("{}: the file name of an array must contain %j or %a, got \"{}\"", option, path));
  if (is_array && !differs_by_job)
    fmt::print(stderr, "warning: {}: the array's jobs overwrite each other's output in {}; add %a\n", option,
               path);
  return (std::filesystem::path(escape_percent(spec.workdir)) / pattern).string();
}

// The node reads the file when the job starts, because it may refer to others.
std::string requirements_path(const JobRequest& request, const std::string& workdir) {
  namespace fs = std::filesystem;
  if (request.requirements.empty()) return "";
  fs::path file = fs::absolute(request.requirements).lexically_normal();
  std::error_code ignored;
  if (!fs::is_regular_file(file, ignored))
    throw InvalidOption(fmt::format("--pip: expected a requirements file, got \"{}\", which is not a file",
                                    request.requirements));
  if (!request.uploads) return file;
  fs::path relative = file.lexically_relative(workdir);
  if (*relative.begin() == "..")
    throw InvalidOption(fmt::format("--pip: expected a file in the uploaded directory {}, got \"{}\"",
                                    workdir, request.requirements));
  return relative;
}

// Apptainer also takes a file or a directory, which the node finds in the job's working directory.
std::string image_name(const JobRequest& request) {
  const std::string& image = request.image;
  if (image.starts_with('-') || image.find_first_of(std::string_view(" \n\0", 3)) != std::string::npos)
    throw InvalidOption(
        fmt::format("--image: expected an image such as python:3.12 or train.sif, got \"{}\"", image));
  bool is_file =
      image.find("://") == std::string::npos && (image.ends_with(".sif") || image.starts_with('.'));
  std::error_code ignored;
  if (!is_file || request.uploads || !std::filesystem::exists(image, ignored)) return image;
  return std::filesystem::absolute(image).lexically_normal();
}

std::int64_t begin_time(const JobRequest& request) {
  if (request.begin.empty()) return 0;
  Result<std::int64_t> time = parse_begin_time(request.begin, std::time(nullptr));
  if (!time) throw InvalidOption("--begin: " + time.error().message);
  return *time;
}

JobLaunch launch_mode(const std::string& name) {
  if (name.empty() || name == "once") return JobLaunch::once;
  return name == "gpu" ? JobLaunch::gpu : JobLaunch::node;
}

}  // namespace

void require_label(JobSpec& spec, const std::string& label) {
  spec.resources.set_units(label, kLabelAmount * Resources::kOne);
}

std::string escape_percent(const std::string& text) {
  std::string escaped;
  for (char c : text) escaped.append(c == '%' ? 2 : 1, c);
  return escaped;
}

std::string absolute_workdir(const JobRequest& request) {
  return std::filesystem::absolute(request.workdir.empty() ? "." : request.workdir).lexically_normal();
}

std::vector<std::string> expand_excluded_nodes(const std::vector<std::string>& lists) {
  std::vector<std::string> all;
  for (const std::string& list : lists) {
    auto names = slurm::expand_hostlist(list);
    if (!names) throw InvalidOption("--exclude: " + names.error().message);
    all.insert(all.end(), names->begin(), names->end());
  }
  return all;
}

JobSpec make_job_spec(const JobRequest& request, SharedOutput shared) {
  namespace fs = std::filesystem;
  JobSpec spec{.name = request.name,
               .command = request.command,
               .workdir = absolute_workdir(request),
               .nodes = request.nodes,
               .launch = launch_mode(request.launch),
               .queue = request.queue,
               .priority = request.priority,
               .retries = request.retries,
               .preemptible = request.preemptible,
               .no_requeue = request.no_requeue};
  spec.topology = {request.required_topology, request.preferred_topology,
                   request.topology_wait ? request.topology_wait->count() : 0};
  if (request.estimate) spec.estimate = request.estimate->count();
  if (request.time_limit) spec.time_limit = request.time_limit->count();
  if (request.grace_period) spec.grace = request.grace_period->count();
  spec.begin = begin_time(request);
  spec.excluded_nodes = expand_excluded_nodes(request.excluded_nodes);
  if (std::ranges::count(spec.excluded_nodes, request.node) > 0)
    throw InvalidOption(fmt::format("--exclude must not contain {}, which is the job's node", request.node));
  spec.requirements = requirements_path(request, spec.workdir);
  spec.image = image_name(request);
  inherit_environment(spec, explicit_variables(request.environment));
  reserve_all(spec, request);
  spec.output = output_pattern("--output", request.output, spec, !request.array.empty(), shared);
  spec.error = output_pattern("--error", request.error, spec, !request.array.empty(), shared);
  if (std::error_code ignored; request.uploads && !fs::is_directory(spec.workdir, ignored))
    throw_failure(ErrorKind::not_found,
                  fmt::format("cannot upload the working directory {}: no such directory", spec.workdir));
  return spec;
}

bool memory_lacks_unit(double bytes) { return bytes > 0 && bytes < kMinMemory; }

std::string describe_missing_unit(const char* field, double bytes) {
  return fmt::format("{0}: expected 0 or at least 1MiB, got {1:.0f} bytes; add a unit, as in {1:.0f}MiB",
                     field, bytes);
}

}  // namespace troupe::jobs
