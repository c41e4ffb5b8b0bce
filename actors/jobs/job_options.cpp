#include "actors/jobs/job_options.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <cmath>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/begin_time.h"
#include "actors/jobs/queries.h"

namespace troupe::jobs {
namespace {

using settings::Section;
using settings::YamlNode;

std::string check_array(const std::string& indexes) {
  auto parsed = parse_array_spec(indexes);
  return parsed ? "" : parsed.error().message;
}

std::string check_job_number(const std::string& job) {
  return try_parse_job_name(job) ? "" : fmt::format("expected a job number, got \"{}\"", job);
}

std::string check_begin(const std::string& time) {
  auto parsed = parse_begin_time(time, 0);
  return parsed || time.empty() ? "" : parsed.error().message;
}

std::string check_topology_level(const std::string& level) {
  return level.empty() ? "expected a level, such as rack, got an empty value" : "";
}

void read_variables(const Section& file, const char* key, JobRequest& to) {
  const YamlNode& env = file.node(key);
  if (env.kind != YamlNode::Kind::map)
    file.fail("env must be a mapping of names to values, as in \"env: {LR: 0.1}\"", env);
  for (const auto& [name, value] : env.pairs) {
    if (name.text.empty() || name.text.find('=') != name.text.npos)
      file.fail(fmt::format("env: expected a non-empty variable name without '=', got \"{}\"",
                            name.text.substr(0, name.text.find('=')) + (name.text.empty() ? "" : "=...")),
                name);
    if (!value.items.empty() || !value.pairs.empty())
      file.fail(fmt::format("env: {} must be a single value, got a list or mapping", name.text), value);
    to.environment.push_back(name.text + "=" + value.text);
  }
}

void read_memory(const Section& file, const char* key, JobRequest& to) {
  to.memory = file.bytes(key);
  if (memory_lacks_unit(to.memory)) file.fail(describe_missing_unit(key, to.memory), file.node(key));
}

void read_custom_resources(const Section& file, const char* key, JobRequest& to) {
  Section amounts = file.section(key, key);
  for (const auto& [name, amount] : amounts.all().pairs)
    to.resources.push_back(fmt::format("{}={}", name.text, read_amount(amounts, name.text.c_str())));
}

void read_labels(const Section& file, const char* /*key*/, JobRequest& to) { to.labels = file.labels(); }

void read_array(const Section& file, const char* key, JobRequest& to) {
  to.array = fmt::to_string(fmt::join(file.texts(key), ","));
}

template <std::string JobRequest::* Path>
void read_path_on_node(const Section& file, const char* key, JobRequest& to) {
  to.*Path = file.path(key);
}

constexpr JobOption::Scope kBatch = JobOption::Scope::batch;

// clang-format off
const JobOption kJobOptions[] = {
    {.flags = "--name", .key = "name", .field = &JobRequest::name,
     .metavar = "NAME", .help = "name of the job", .default_text = "the name of the program or job file"},
    {.flags = "--workdir,--chdir,--working-dir", .key = "workdir", .field = &JobRequest::workdir,
     .metavar = "DIR", .help = "working directory, which must exist on the node unless it is uploaded",
     .default_text = "the current directory, or the job file's directory"},
    {.flags = "--upload-workdir", .key = "upload_workdir", .field = &JobRequest::uploads,
     .help = "run in an uploaded copy of the working directory, without the files that .gitignore excludes"},
    {.flags = "--env", .key = "env", .field = &JobRequest::environment,
     .metavar = "NAME=VALUE", .help = "environment variable for the command; NAME alone passes its current value",
     .adds_to_file = true, .read = read_variables},
    {.flags = "--pip", .key = "pip", .field = &JobRequest::requirements,
     .metavar = "FILE", .help = "requirements file, which is installed in a virtual environment that each node caches",
     .default_text = "none"},
    {.flags = "--image", .key = "image", .field = &JobRequest::image,
     .metavar = "IMAGE", .help = "container image to run in, through Podman or Apptainer", .default_text = "none"},
    {.flags = "--cpus", .key = "cpus", .field = &JobRequest::cpus, .metavar = "N", .help = "number of CPUs to reserve"},
    {.flags = "--gpus", .key = "gpus", .field = &JobRequest::gpus,
     .metavar = "N", .help = "number of GPUs to reserve; 0.5 shares a GPU"},
    {.flags = "--memory,--mem", .key = "memory", .field = &JobRequest::memory,
     .metavar = "SIZE", .help = "memory reservation and limit, such as 2GiB", .default_text = "none", .read = read_memory},
    {.flags = "--resource", .key = "resources", .field = &JobRequest::resources,
     .metavar = "NAME=AMOUNT", .help = "custom resource to reserve", .adds_to_file = true, .read = read_custom_resources},
    {.flags = "--node", .key = "node", .field = &JobRequest::node,
     .metavar = "NAME", .help = "node to run on", .default_text = "any node"},
    {.flags = "--exclude", .key = "exclude", .field = &JobRequest::excluded_nodes,
     .metavar = "NODES", .help = "nodes to avoid, such as a,b or n[1-4]"},
    {.flags = "--label", .key = "labels", .field = &JobRequest::labels,
     .metavar = "KEY=VALUE", .help = "required node label", .read = read_labels},
    {.flags = "-N,--nodes", .key = "nodes", .field = &JobRequest::nodes, .metavar = "N",
     .help = "number of bundles of these resources to reserve together; by default, the command runs in the first, and its "
             "actors can use all",
     .min = 1},
    {.flags = "--require-topology", .key = "require_topology", .field = &JobRequest::required_topology,
     .metavar = "LEVEL", .help = "topology level, such as rack, within one domain of which all bundles must be",
     .default_text = "none", .check = check_topology_level},
    {.flags = "--prefer-topology", .key = "prefer_topology", .field = &JobRequest::preferred_topology,
     .metavar = "LEVEL", .help = "topology level of which the bundles use as few domains as possible", .default_text = "none"},
    {.flags = "--topology-wait", .key = "topology_wait", .field = &JobRequest::topology_wait, .metavar = "DURATION",
     .help = "time for which the job, once it is next in line, waits for the placement of --prefer-topology",
     .default_text = "0s"},
    {.flags = "--queue", .key = "queue", .field = &JobRequest::queue,
     .metavar = "NAME", .help = "queue to submit to", .default_text = "that of the enclosing job, $TROUPE_QUEUE, your first queue, or the queue named default"},
    {.flags = "--priority", .key = "priority", .field = &JobRequest::priority,
     .metavar = "N", .help = "priority within the queue; higher values run first", .min = INT32_MIN},
    {.flags = "--time-limit", .key = "time_limit", .field = &JobRequest::time_limit,
     .metavar = "DURATION", .help = "maximum run time of an attempt; a job that reaches it is stopped and fails",
     .default_text = "the queue's default, or none", .needs_time_unit = true},
    {.flags = "--estimate", .key = "estimate", .field = &JobRequest::estimate, .metavar = "DURATION",
     .help = "expected run time, which lets the scheduler backfill short jobs; unlike --time-limit, it does not stop the job",
     .default_text = "unknown", .needs_time_unit = true},

    {.flags = "--launch", .key = "launch", .field = &JobRequest::launch, .scope = kBatch, .metavar = "MODE",
     .help = "run the command once per node or once per GPU, on distinct nodes and with PyTorch's rank variables",
     .default_text = "run it once", .choices = {"node", "gpu"}},
    {.flags = "--retries", .key = "retries", .field = &JobRequest::retries, .scope = kBatch,
     .metavar = "N", .help = "number of retries after the command fails"},
    {.flags = "--preemptible", .key = "preemptible", .field = &JobRequest::preemptible, .scope = kBatch,
     .help = "allow higher-priority jobs to preempt this job; it is requeued"},
    {.flags = "--no-requeue", .key = "no_requeue", .field = &JobRequest::no_requeue, .scope = kBatch,
     .help = "fail after an eviction or the loss of a node, despite retries"},
    {.flags = "--grace-period", .key = "grace_period", .field = &JobRequest::grace_period,
     .scope = kBatch, .metavar = "DURATION", .help = "time between SIGTERM and SIGKILL when the job is stopped or preempted",
     .default_text = "10s"},
    {.flags = "--output", .key = "output", .field = &JobRequest::output, .scope = kBatch,
     .metavar = "FILE", .help = "file on the node for standard output, relative to the working directory",
     .default_text = "only the job's log", .read = read_path_on_node<&JobRequest::output>},
    {.flags = "--error", .key = "error", .field = &JobRequest::error, .scope = kBatch,
     .metavar = "FILE", .help = "file on the node for standard error", .default_text = "the file of --output",
     .read = read_path_on_node<&JobRequest::error>},
    {.flags = "--array", .key = "array", .field = &JobRequest::array, .scope = kBatch, .metavar = "INDEXES",
     .help = "submit one job per index, such as 0-99, 1,3,5 or 0-10:2; a suffix such as %8 limits how many run at once",
     .default_text = "a single job", .check = check_array, .read = read_array},
    {.flags = "--after", .key = "after", .field = &JobRequest::after, .scope = kBatch,
     .metavar = "JOB", .help = "job or array that must succeed first", .check = check_job_number},
    {.flags = "--after-any", .key = "after_any", .field = &JobRequest::after_any, .scope = kBatch,
     .metavar = "JOB", .help = "job or array that must finish first, in any state", .check = check_job_number},
    {.flags = "--after-failure", .key = "after_failure", .field = &JobRequest::after_failure, .scope = kBatch,
     .metavar = "JOB", .help = "job or array that must finish first without succeeding", .check = check_job_number},
    {.flags = "--begin", .key = "begin", .field = &JobRequest::begin, .scope = kBatch, .metavar = "TIME",
     .help = "earliest start, such as now+2h, 16:00 or 2027-03-01T08:00", .default_text = "now", .check = check_begin},
    {.flags = "--hold", .key = "hold", .field = &JobRequest::hold, .scope = kBatch,
     .help = "do not start the job until `troupe job release`"},
};
// clang-format on

}  // namespace

double read_amount(const Section& file, const char* key) {
  double amount = file.number(key, 0);
  if (!std::isfinite(amount) || amount < 0)
    file.fail(fmt::format("{} must be a finite number >= 0, got \"{}\"", key, file.text(key)),
              file.node(key));
  return amount;
}

std::string JobOption::flag() const {
  std::string_view names = flags;
  names.remove_prefix(names.find("--"));
  return std::string(names.substr(0, names.find(',')));
}

std::span<const JobOption> job_options() { return kJobOptions; }

}  // namespace troupe::jobs
