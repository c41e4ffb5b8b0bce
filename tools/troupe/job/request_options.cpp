#include "tools/troupe/job/request_options.h"

#include <fmt/core.h>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/job_file.h"
#include "actors/jobs/sbatch_directives.h"
#include "actors/support/settings/section.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

// What follows "=" may be the value of an environment variable.
std::string without_value(const std::string& word) { return word.substr(0, word.find('=')); }

std::string unknown_option_hint(const App& app, const std::string& name) {
  if (app.get_name() == "submit" && jobs::is_sbatch_option(name))
    return "; put this option of sbatch into an #SBATCH line of the script, or see `troupe job submit "
           "--help`";
  // If the closest name is an undocumented alias, the closest documented one is unrelated.
  std::string hint = similar_option(app, name);
  return hint == settings::suggestion(name, app.option_names()) ? hint : "";
}

// The parser does not record which of an option's names was used.
bool has_time_spelling(std::size_t command_size) {
  const ProgramArguments& arguments = program_arguments();
  for (int i = 1; i < arguments.count - static_cast<int>(command_size); ++i)
    if (without_value(arguments.values[i]) == "--time") return true;
  return false;
}

}  // namespace

void add_allocation_options(App& app, RequestOptions& options) {
  jobs::JobRequest& request = options.request;
  add_value(app, request.name, {"--name", "NAME", "name of the job", "the name of the program or job file"});
  add_value(app, request.workdir,
            {"--workdir,--chdir,--working-dir,--folder", "DIR",
             "working directory, which must exist on the node unless it is uploaded",
             "the current directory, or the job file's directory"});
  app.add_flag(
      "--upload-workdir,--ship", request.uploads,
      "run in an uploaded copy of the working directory, without the files that .gitignore excludes");
  add_repeated(
      app, request.environment,
      {"--env", "NAME=VALUE", "environment variable for the command; NAME alone passes its current value"});
  add_value(app, request.requirements,
            {"--pip", "FILE",
             "requirements file, which is installed in a virtual environment that each node caches", "none"});
  add_value(app, request.image,
            {"--image", "IMAGE", "container image to run in, through Podman or Apptainer", "none"});
  add_amount(app, request.cpus, {"--cpus", "N", "number of CPUs to reserve"});
  add_amount(app, request.gpus, {"--gpus", "N", "number of GPUs to reserve; 0.5 shares a GPU"});
  add_value(app, options.memory,
            {"--memory,--mem", "SIZE", "memory reservation and limit, such as 2GiB", "none"});
  add_repeated(app, request.resources, {"--resource", "NAME=AMOUNT", "custom resource to reserve"});
  add_value(app, request.node, {"--node", "NAME", "node to run on", "any node"});
  add_repeated(app, request.excluded_nodes, {"--exclude", "NODES", "nodes to avoid, such as a,b or n[1-4]"});
  add_repeated(app, request.labels, {"--label", "KEY=VALUE", "required node label"});
  add_integer(app, request.nodes,
              {"-N,--nodes", "N",
               "number of bundles of these resources to reserve together; by default, the command runs in "
               "the first, and "
               "its actors can use all"},
              1, UINT32_MAX);
  add_value(app, request.required_topology,
            {"--require-topology", "LEVEL",
             "topology level, such as rack, within one domain of which all bundles must be", "none"});
  add_value(app, request.preferred_topology,
            {"--prefer-topology", "LEVEL",
             "topology level of which the bundles use as few domains as possible", "none"});
  add_duration(
      app, request.topology_wait,
      {"--topology-wait", "DURATION",
       "time for which the job, once it is next in line, waits for the placement of --prefer-topology",
       "0s"});
  add_value(app, request.queue,
            {"--queue", "NAME", "queue to submit to", "your first queue, or the queue named default"});
  add_integer(app, request.priority,
              {"--priority", "N", "priority within the queue; higher values run first"}, INT32_MIN,
              INT32_MAX);
  add_duration(app, request.time_limit,
               {"--time-limit", "DURATION",
                "maximum run time of an attempt; a job that reaches it is stopped and fails",
                "the queue's default, or none"});
  add_duration(app, request.estimate,
               {"--estimate,--time", "DURATION",
                "expected run time, which lets the scheduler backfill short jobs; unlike --time-limit, it "
                "does not stop the job",
                "unknown"});
}

void add_batch_options(App& app, jobs::JobRequest& request) {
  limit_to(add_value(app, request.launch,
                     {"--launch", "MODE",
                      "run the command once per node or once per GPU, on distinct nodes and with PyTorch's "
                      "rank variables",
                      "run it once"}),
           {"node", "gpu"});
  add_integer(app, request.retries, {"--retries", "N", "number of retries after the command fails"}, 0,
              UINT32_MAX);
  app.add_flag("--preemptible", request.preemptible,
               "allow higher-priority jobs to preempt this job; it is requeued");
  app.add_flag("--no-requeue", request.no_requeue,
               "fail after an eviction or the loss of a node, despite retries");
  add_duration(app, request.grace_period,
               {"--grace-period,--notice", "DURATION",
                "time between SIGTERM and SIGKILL when the job is stopped or preempted", "10s"});
  add_value(app, request.output,
            {"--output", "FILE", "file on the node for standard output, relative to the working directory",
             "only the job's log"});
  add_value(app, request.error,
            {"--error", "FILE", "file on the node for standard error", "the file of --output"});
  add_value(app, request.array,
            {"--array", "INDEXES",
             "submit one job per index, such as 0-99, 1,3,5 or 0-10:2; a suffix such as %8 limits how many "
             "run at once",
             "a single job"})
      ->check([](const std::string& input) -> std::string {
        auto parsed = jobs::parse_array_spec(input);
        return parsed ? "" : parsed.error().message;
      });
  add_repeated(app, request.after, {"--after", "JOB", "job or array that must succeed first"});
  add_repeated(app, request.after_any,
               {"--after-any", "JOB", "job or array that must finish first, in any state"});
  add_repeated(app, request.after_failure,
               {"--after-failure", "JOB", "job or array that must finish first without succeeding"});
  add_value(app, request.begin,
            {"--begin", "TIME", "earliest start, such as now+2h, 16:00 or 2027-03-01T08:00", "now"});
  app.add_flag("--hold", request.hold, "do not start the job until `troupe job release`");
}

std::vector<std::string> command_after_options(const App& app) {
  std::vector<std::string> command = app.remaining();
  if (!command.empty() && command.front() == "--") command.erase(command.begin());
  if (command.empty()) return command;
  std::string name = without_value(command.front());
  if (name.starts_with('-')) throw UsageError("unknown option " + name + unknown_option_hint(app, name));
  if (name != command.front() && name.find_first_of("/.") == std::string::npos)
    throw UsageError(fmt::format(
        "COMMAND: expected a program, got an assignment to {0}; write `env {0}=VALUE PROGRAM`", name));
  return command;
}

jobs::JobRequest parsed_request(const App& app, const RequestOptions& options) {
  jobs::JobRequest request = options.request;
  request.command = command_after_options(app);
  if (!options.memory.empty()) {
    request.memory = static_cast<double>(parse_size_option("--memory", options.memory));
  }
  for (const char* key : jobs::kNumberKeys)
    if (app.count(fmt::format("--{}", key)) > 0) request.explicit_numbers.emplace_back(key);
  if (app.count("--require-topology") > 0 && request.required_topology.empty())
    throw UsageError("--require-topology: expected a level, such as rack, got an empty value");
  for (const char* option : {"--time-limit", "--estimate"}) {
    if (app.count(option) == 0) continue;
    std::string problem = settings::describe_missing_time_unit(option, app.results(option).back());
    if (!problem.empty()) throw UsageError(problem);
  }
  if (request.estimate && !request.time_limit && has_time_spelling(request.command.size()))
    std::fputs("note: --time is an estimate and does not stop the job; to set a limit, use --time-limit\n",
               stderr);
  return request;
}

void merge_job_file(const App& app, jobs::JobRequest& request) {
  const std::string path = request.command.front();
  if (request.command.size() > 1)
    throw UsageError(fmt::format("options must come before the job file {}, got \"{}\" after it", path,
                                 without_value(request.command[1])));
  jobs::JobRequest file = jobs::read_job_file(path);
  auto take = [&](const char* option, auto jobs::JobRequest::*field) {
    if (app.count(option) == 0) request.*field = file.*field;
  };
  take("--name", &jobs::JobRequest::name);
  take("--workdir", &jobs::JobRequest::workdir);
  take("--cpus", &jobs::JobRequest::cpus);
  take("--gpus", &jobs::JobRequest::gpus);
  take("--memory", &jobs::JobRequest::memory);
  take("--node", &jobs::JobRequest::node);
  take("--label", &jobs::JobRequest::labels);
  take("--nodes", &jobs::JobRequest::nodes);
  take("--require-topology", &jobs::JobRequest::required_topology);
  take("--prefer-topology", &jobs::JobRequest::preferred_topology);
  take("--topology-wait", &jobs::JobRequest::topology_wait);
  take("--launch", &jobs::JobRequest::launch);
  take("--retries", &jobs::JobRequest::retries);
  take("--queue", &jobs::JobRequest::queue);
  take("--priority", &jobs::JobRequest::priority);
  take("--estimate", &jobs::JobRequest::estimate);
  take("--time-limit", &jobs::JobRequest::time_limit);
  take("--grace-period", &jobs::JobRequest::grace_period);
  take("--no-requeue", &jobs::JobRequest::no_requeue);
  take("--preemptible", &jobs::JobRequest::preemptible);
  take("--output", &jobs::JobRequest::output);
  take("--error", &jobs::JobRequest::error);
  take("--array", &jobs::JobRequest::array);
  take("--after", &jobs::JobRequest::after);
  take("--after-any", &jobs::JobRequest::after_any);
  take("--after-failure", &jobs::JobRequest::after_failure);
  take("--begin", &jobs::JobRequest::begin);
  take("--exclude", &jobs::JobRequest::excluded_nodes);
  take("--pip", &jobs::JobRequest::requirements);
  take("--image", &jobs::JobRequest::image);
  take("--hold", &jobs::JobRequest::hold);
  request.command = file.command;
  request.explicit_numbers.insert(request.explicit_numbers.end(), file.explicit_numbers.begin(),
                                  file.explicit_numbers.end());
  request.uploads |= file.uploads;
  request.environment.insert(request.environment.begin(), file.environment.begin(), file.environment.end());
  request.resources.insert(request.resources.begin(), file.resources.begin(), file.resources.end());
}

}  // namespace troupe::tools
