// troupe job submit
#include <cmath>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/jobs/job_keeper.h"
#include "actors/support/folders/tree.h"
#include "core/base/labels.h"
#include "tools/troupe/cli/duration_option.h"
#include "tools/troupe/job/plan_file.h"
#include "tools/troupe/job/visit.h"

namespace troupe::tools {
namespace {

using jobs::JobKeeper;
using jobs::JobPlan;

constexpr std::int64_t kLeastMemory = 1 << 20;  // less is a missing unit

struct Options {
  JobPlan plan;
  std::string memory, time, notice;
  bool json = false, waits = false, ships = false;
  const CLI::App* app = nullptr;
};

// What the command line says goes before what the file says.
void take_from_file(Options& options) {
  JobPlan& plan = options.plan;
  if (plan.command.size() > 1) throw UsageError("options come before " + plan.command.front());
  JobFile file = read_job(plan.command.front());
  plan.command = file.plan.command;
  auto take = [&](const char* option, auto JobPlan::*field) {
    if (options.app->count(option) == 0) plan.*field = file.plan.*field;
  };
  take("--name", &JobPlan::name);
  take("--folder", &JobPlan::folder);
  take("--cpus", &JobPlan::cpus);
  take("--gpus", &JobPlan::gpus);
  take("--memory", &JobPlan::memory);
  take("--node", &JobPlan::node);
  take("--label", &JobPlan::labels);
  take("--nodes", &JobPlan::nodes);
  take("--retries", &JobPlan::retries);
  take("--queue", &JobPlan::queue);
  take("--priority", &JobPlan::priority);
  take("--time", &JobPlan::estimate_ms);
  take("--notice", &JobPlan::notice_ms);
  take("--preemptible", &JobPlan::preemptible);
  options.ships |= file.ships;
  plan.environment.insert(plan.environment.begin(), file.plan.environment.begin(),
                          file.plan.environment.end());
}

void complete(Options& options) {
  JobPlan& plan = options.plan;
  if (plan.command.empty())
    throw UsageError("what is to be run? `troupe job submit -- python3 train.py`, or a file that says it");
  if (plan.command.front().rfind('-', 0) == 0)
    throw UsageError("unknown option " + plan.command.front() +
                     similar_option(*options.app, plan.command.front()));
  for (const std::string& one : plan.environment)
    if (one.find('=') == one.npos || one[0] == '=')
      throw UsageError("--env reads NAME=value, not \"" + one + "\"");
  for (const std::string& label : plan.labels)
    if (std::string fault = fault_of_label(label); !fault.empty()) throw UsageError("--label: " + fault);
  for (double amount : {plan.cpus, plan.gpus})
    if (!std::isfinite(amount) || amount < 0) throw UsageError("--cpus and --gpus are numbers from 0 on");
  if (!options.memory.empty()) {
    auto bytes = parse_bytes(options.memory);
    if (!bytes) throw UsageError("--memory: " + bytes.error().message);
    if (*bytes > 0 && *bytes < kLeastMemory)
      throw UsageError("--memory " + options.memory + " are " + options.memory + " bytes: write " +
                       options.memory + "MiB, or GiB");
    plan.memory = static_cast<double>(*bytes);
  }
  if (!options.time.empty()) plan.estimate_ms = duration_of("--time", options.time).count();
  if (!options.notice.empty()) plan.notice_ms = duration_of("--notice", options.notice).count();
  if (is_job_file(plan.command.front())) take_from_file(options);
  if (plan.nodes == 0) throw UsageError("--nodes is a number from 1 on");
  if (!plan.node.empty() && plan.nodes > 1) throw UsageError("--node names the one node: leave out --nodes");
  if (plan.name.empty()) plan.name = std::filesystem::path(plan.command.front()).filename().string();
  plan.folder =
      std::filesystem::absolute(plan.folder.empty() ? "." : plan.folder).lexically_normal().string();
  std::error_code none;
  if (options.ships && !std::filesystem::is_directory(plan.folder, none))
    throw Failed("there is no folder " + plan.folder);
}

int submit(Options options) {
  complete(options);
  JobPlan& plan = options.plan;
  JobVisit visit;
  std::uint64_t number = visit.number();
  auto keeper = spawn<JobKeeper>(ActorOptions()
                                     .name(jobs::kKeeperName)
                                     .get_or_create()
                                     .detached()
                                     .durable(Durable().journal(JournalPlace::store())));
  if (options.ships) {
    Blobs blobs;
    folders::Tree tree = folders::pack(blobs, plan.folder);
    blobs.share("jobs/" + std::to_string(number), tree.blobs);
    plan.tree = tree.blob;
  }
  keeper.call<&JobKeeper::submit>(number, plan, static_cast<std::int64_t>(std::time(nullptr))).get();
  std::string waiting;
  try {
    (void)jobs::spawn_runner(number, plan, &waiting);
  } catch (const InvalidArgument&) {
    keeper.call<&JobKeeper::forget>(number).get();
    throw;
  }
  if (options.json) {
    std::printf("%s\n", nlohmann::ordered_json({{"job", number}, {"name", plan.name}}).dump().c_str());
  } else {
    auto n = static_cast<unsigned long long>(number);
    // With --wait the program's status is the answer.
    std::fprintf(options.waits ? stderr : stdout,
                 "job %llu: `troupe job logs %llu` shows what it writes, `troupe job wait %llu` its end\n", n,
                 n, n);
    if (!waiting.empty())
      std::fprintf(stderr, "job %llu waits for its places: %s\n", n, jobs::with_numbers(waiting).c_str());
  }
  std::fflush(stdout);
  return options.waits ? visit.wait_for(number) : kOk;
}

}  // namespace

Run add_job_submit(CLI::App& app) {
  auto options = std::make_shared<Options>();
  auto& plan = options->plan;
  app.prefix_command();
  app.footer("COMMAND ARGUMENTS... come last, after --; or a file NAME.yaml, which says all of it.");
  app.add_option("--name", plan.name, "what lists call it; else its program's name");
  app.add_option("--folder", plan.folder, "that it runs in, on any node; else this one");
  app.add_flag("--ship", options->ships,
               "take the folder along: it runs in a copy, without what .gitignore names");
  app.add_option("--env", plan.environment, "NAME=value, for the command")->allow_extra_args(false);
  app.add_option("--cpus", plan.cpus, "that it reserves");
  app.add_option("--gpus", plan.gpus, "that it reserves; 0.5: half of one");
  app.add_option("--memory", options->memory, "that it reserves: 2GiB");
  app.add_option("--node", plan.node, "the node that runs it; else any with room");
  app.add_option("--label", plan.labels, "KEY=VALUE, which its nodes must have; may be repeated")
      ->allow_extra_args(false);
  app.add_option("--retries", plan.retries,
                 "how often it runs again after a failure, of its own or of its node");
  app.add_option("--nodes", plan.nodes, "as many places like this, for the actors of what it starts");
  app.add_option("--queue", plan.queue, "that it waits in");
  app.add_option("--priority", plan.priority, "in its queue: higher ones come first");
  app.add_option("--time", options->time, "that it needs, such as 90s, 20m, 2h: short ones may go ahead");
  app.add_flag("--preemptible", plan.preemptible, "it makes room for more urgent ones, and runs again later");
  app.add_option("--notice", options->notice, "between SIGTERM and SIGKILL when it must end; 10s");
  app.add_flag("--wait", options->waits, "return when it has ended, with its exit status");
  app.add_flag("--json", options->json, "as JSON");
  return [options, &app] {
    options->plan.command = app.remaining();
    options->app = &app;
    return submit(*options);
  };
}

}  // namespace troupe::tools
