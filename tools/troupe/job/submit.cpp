// troupe job submit
#include <fmt/core.h>

#include <cstdio>
#include <ctime>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/jobs/job_keeper.h"
#include "actors/support/folders/tree.h"
#include "core/base/labels.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/client/head_client.h"
#include "tools/troupe/job/plan_file.h"
#include "tools/troupe/job/visit.h"

namespace troupe::tools {
namespace {

using jobs::JobPlan;

constexpr std::int64_t kLeastMemory = 1 << 20;  // less is a missing unit

struct Options {
  JobPlan plan;
  std::optional<std::string> head;
  std::string memory;
  std::optional<std::chrono::milliseconds> estimate;
  std::optional<std::chrono::milliseconds> grace_period;
  bool json = false, waits = false, ships = false;
  const CLI::App* app = nullptr;
};

bool lacks_unit(double bytes) { return bytes > 0 && bytes < kLeastMemory; }

std::string missing_unit(const char* field, double bytes) {
  return fmt::format("{0}: expected 0 or at least 1MiB, got {1:.0f} bytes; add a unit, as in {1:.0f}MiB",
                     field, bytes);
}

// What the command line says goes before what the file says.
void take_from_file(Options& options) {
  JobPlan& plan = options.plan;
  if (plan.command.size() > 1)
    throw UsageError(fmt::format("options must come before the job file {}, got \"{}\" after it",
                                 plan.command[0], plan.command[1]));
  JobFile file = read_job(plan.command.front());
  // Only a warning: workers have a memory allowance of their own, so small commands do run with such a file.
  if (options.app->count("--memory") == 0 && lacks_unit(file.plan.memory)) {
    std::fprintf(stderr, "warning: %s: %s\n", plan.command.front().c_str(),
                 missing_unit("memory", file.plan.memory).c_str());
  }
  plan.command = file.plan.command;
  auto take = [&](const char* option, auto JobPlan::*field) {
    if (options.app->count(option) == 0) plan.*field = file.plan.*field;
  };
  take("--name", &JobPlan::name);
  take("--workdir", &JobPlan::folder);
  take("--cpus", &JobPlan::cpus);
  take("--gpus", &JobPlan::gpus);
  take("--memory", &JobPlan::memory);
  take("--node", &JobPlan::node);
  take("--label", &JobPlan::labels);
  take("--nodes", &JobPlan::nodes);
  take("--retries", &JobPlan::retries);
  take("--queue", &JobPlan::queue);
  take("--priority", &JobPlan::priority);
  take("--estimate", &JobPlan::estimate_ms);
  take("--grace-period", &JobPlan::notice_ms);
  take("--preemptible", &JobPlan::preemptible);
  options.ships |= file.ships;
  plan.environment.insert(plan.environment.begin(), file.plan.environment.begin(),
                          file.plan.environment.end());
}

void complete(Options& options) {
  JobPlan& plan = options.plan;
  if (plan.command.empty())
    throw UsageError("a command or a job file is required, as in `troupe job submit -- python3 train.py`");
  if (plan.command.front().rfind('-', 0) == 0)
    throw UsageError("unknown option " + plan.command.front() +
                     similar_option(*options.app, plan.command.front()));
  for (const std::string& one : plan.environment)
    if (one.find('=') == one.npos || one[0] == '=')
      throw UsageError(fmt::format("--env: expected NAME=VALUE, got \"{}\"", one));
  for (const std::string& label : plan.labels)
    if (std::string fault = fault_of_label(label); !fault.empty()) throw UsageError("--label: " + fault);
  if (!options.memory.empty()) {
    plan.memory = static_cast<double>(parse_size_option("--memory", options.memory));
    if (lacks_unit(plan.memory)) throw UsageError(missing_unit("--memory", plan.memory));
  }
  if (options.estimate) plan.estimate_ms = options.estimate->count();
  if (options.grace_period) plan.notice_ms = options.grace_period->count();
  if (is_job_file(plan.command.front())) take_from_file(options);
  if (!plan.node.empty() && plan.nodes > 1)
    throw UsageError(fmt::format("--nodes must be 1 when --node is set, got {}", plan.nodes));
  if (plan.name.empty()) plan.name = std::filesystem::path(plan.command.front()).filename().string();
  plan.folder =
      std::filesystem::absolute(plan.folder.empty() ? "." : plan.folder).lexically_normal().string();
  std::error_code none;
  if (options.ships && !std::filesystem::is_directory(plan.folder, none))
    throw Failed(fmt::format("cannot upload the working directory {}: no such directory", plan.folder));
}

int submit(Options options) {
  complete(options);
  JobPlan& plan = options.plan;
  JobVisit visit(options.head);
  std::uint64_t number = visit.number();
  if (options.ships) {
    Blobs blobs;
    folders::Tree tree = folders::pack(blobs, plan.folder);
    blobs.share("jobs/" + std::to_string(number), tree.blobs);
    plan.tree = tree.blob;
  }
  std::string waiting = visit.submit(plan);
  if (options.json) {
    std::printf("%s\n", nlohmann::ordered_json({{"job", number}, {"name", plan.name}}).dump().c_str());
  } else {
    auto n = static_cast<unsigned long long>(number);
    // With --wait the program's status is the answer.
    std::fprintf(options.waits ? stderr : stdout,
                 "job %llu: submitted; `troupe job logs %llu` shows its output, and `troupe job wait %llu` "
                 "waits for it\n",
                 n, n, n);
    if (!waiting.empty())
      std::fprintf(stderr, "job %llu is waiting for resources: %s\n", n,
                   one_line(jobs::with_numbers(waiting), std::string::npos).c_str());
  }
  std::fflush(stdout);
  return options.waits ? visit.wait_for(number) : kOk;
}

}  // namespace

Run add_job_submit(CLI::App& app) {
  auto options = std::make_shared<Options>();
  auto& plan = options->plan;
  app.prefix_command();
  set_help(app, {.arguments = "COMMAND...",
                 .notes = {"COMMAND is a program with its arguments, or a job file (.yaml or .yml).",
                           "Options must come before COMMAND. They override the values in a job file."},
                 .examples = {"troupe job submit --gpus 1 --memory 8GiB -- python3 train.py --epochs 10",
                              "troupe job submit --upload-workdir --estimate 1h30m -- ./train",
                              "troupe job submit --wait --env LR=0.1 train.yaml"}});
  add_head_option(app, options->head);
  add_value(app, plan.name, {"--name", "NAME", "name of the job", "the name of the program or job file"});
  add_value(app, plan.folder,
            {"--workdir,--chdir,--folder", "DIR",
             "working directory, which must exist on the node unless it is uploaded",
             "the current directory, or the job file's directory"});
  app.add_flag(
      "--upload-workdir,--ship", options->ships,
      "run in an uploaded copy of the working directory, without the files that .gitignore excludes");
  add_repeated(app, plan.environment, {"--env", "NAME=VALUE", "environment variable for the command"});
  add_amount(app, plan.cpus, {"--cpus", "N", "number of CPUs to reserve"});
  add_amount(app, plan.gpus, {"--gpus", "N", "number of GPUs to reserve; 0.5 shares a GPU"});
  add_value(app, options->memory, {"--memory", "SIZE", "memory reservation and limit, such as 2GiB", "none"});
  add_value(app, plan.node, {"--node", "NAME", "node to run on", "any node"});
  add_repeated(app, plan.labels, {"--label", "KEY=VALUE", "required node label"});
  add_integer(app, plan.retries, {"--retries", "N", "number of retries after the command or its node fails"},
              0, UINT32_MAX);
  add_integer(app, plan.nodes,
              {"--nodes", "N",
               "number of bundles of these resources to reserve together; the command runs in the first, and "
               "its actors can use all"},
              1, UINT32_MAX);
  add_value(app, plan.queue, {"--queue", "NAME", "queue to submit to", "the queue named default"});
  add_integer(app, plan.priority, {"--priority", "N", "priority within the queue; higher values run first"},
              INT32_MIN, INT32_MAX);
  add_duration(app, options->estimate,
               {"--estimate,--time", "DURATION",
                "expected run time, which lets the scheduler backfill short jobs; it does not stop the job",
                "unknown"});
  app.add_flag("--preemptible", plan.preemptible,
               "allow higher-priority jobs to preempt this job; it is requeued");
  add_duration(app, options->grace_period,
               {"--grace-period,--notice", "DURATION",
                "time between SIGTERM and SIGKILL when the job is stopped or preempted", "10s"});
  app.add_flag("--wait", options->waits, "wait for the job to finish, and exit with its status");
  app.add_flag("--json", options->json, "print the job's number and name as JSON");
  return [options, &app] {
    options->plan.command = app.remaining();
    options->app = &app;
    return submit(*options);
  };
}

}  // namespace troupe::tools
