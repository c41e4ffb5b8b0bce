// troupe job submit
#include <fmt/core.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <memory>

#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/table.h"
#include "actors/jobs/array_spec.h"
#include "tools/troupe/job/commands.h"
#include "actors/jobs/launcher_hints.h"
#include "tools/troupe/job/logs.h"
#include "actors/jobs/job_file.h"
#include "tools/troupe/job/request_options.h"
#include "tools/troupe/client/job_views.h"
#include "actors/jobs/script.h"
#include "actors/jobs/submission.h"
#include "tools/troupe/job/wait.h"
#include "runtime/supervisor/submitter.h"

namespace troupe::tools {
namespace {

struct SubmitOptions {
  PlanOptions job;
  std::optional<std::string> head;
  bool json = false;
  bool waits = false;
};

JobPlan plan_to_submit(const App& app, const SubmitOptions& options) {
  JobPlan plan = parsed_plan(app, options.job);
  if (plan.command.empty())
    throw UsageError("a command or a job file is required, as in `troupe job submit -- python3 train.py`");
  if (is_job_file(plan.command.front())) merge_job_file(app, plan);
  if (plan.name.empty()) plan.name = std::filesystem::path(plan.command.front()).filename().string();
  return plan;
}

void prepare_command(const JobPlan& plan, JobSpec& spec) {
  ResolvedCommand command = resolve_script(plan, spec.workdir);
  spec.command = command.words;
  std::string text = fmt::to_string(fmt::join(command.words, " ")) + "\n";
  if (!command.script_path.ends_with(".py")) text += command.script;
  std::fputs(launcher_warning(text, plan).c_str(), stderr);
  if (command.script_path.empty() || plan.uploads) return;
  if (auto entry = node_tasks::script_entry(command.script_path)) spec.environment.push_back(*entry);
}

void announce_as_json(std::uint64_t id, const JobSpec& spec, const SubmitMode& mode) {
  nlohmann::ordered_json line = {{"job", id}, {"name", spec.name}};
  if (!mode.array_indexes.empty()) line["jobs"] = {id + 1, id + mode.array_indexes.size()};
  write_output(stdout, json_line(line));
}

void announce(std::FILE* stream, const Submitted& submitted, const JobSpec& spec, const SubmitMode& mode) {
  std::uint64_t id = submitted.id;
  if (mode.array_indexes.empty()) {
    write_output(stream, fmt::format("job {0}: submitted; `troupe job logs {0}` shows its output, and "
                                     "`troupe job wait {0}` waits for it\n",
                                     id));
  } else {
    write_output(stream, fmt::format("job {0}: submitted as an array of {1}; `troupe job logs {0}_{2}` shows "
                                     "the output of the first, and `troupe job wait {0}` waits for all\n",
                                     id, count_of(mode.array_indexes.size(), "job", "jobs"),
                                     mode.array_indexes.front()));
  }
  if (mode.held) {
    fmt::print(stderr, "job {0} is held; `troupe job release {0}` allows it to start\n", id);
  } else if (!submitted.reason.empty()) {
    fmt::print(stderr, "job {} is waiting{}: {}\n", id, spec.after.empty() ? " for resources" : "",
               one_line(submitted.reason, std::string::npos));
  }
}

// The stream stands for the command's own output, so a gap in it must not look like success.
int relay_output(JobSession& session, std::uint64_t id) {
  StreamedLog log = stream_job_log(session, id, {.follows = true, .is_verbatim = true});
  if (log.job.state == JobState::SUCCEEDED && log.missing_bytes > 0)
    throw Failed(fmt::format(
        "job {} succeeded, but {} of its output could not be printed; submit with --output FILE, and "
        "read that file",
        id, count_of(log.missing_bytes, "byte", "bytes")));
  return report_job_end(log.job);
}

int run_submit(const App& app, const SubmitOptions& options) {
  JobPlan plan = plan_to_submit(app, options);
  JobSpec spec = make_job_spec(plan);
  std::vector<JobName> dependencies = parse_job_names(plan.after, "--after");
  prepare_command(plan, spec);
  SubmitMode mode{.held = plan.hold};
  if (!plan.array.empty()) {
    Result<ArraySpec> array = parse_array_spec(plan.array);
    if (!array) throw UsageError("--array: " + array.error().message);
    mode.array_indexes = array->indexes;
    spec.array_limit = array->limit;
  }
  if (plan.nodes > 1 && plan.launch.empty())
    fmt::print(stderr,
               "note: the command runs once, in the first of {} bundles, which may share a node; to run it "
               "on each node or GPU, add --launch node or --launch gpu\n",
               plan.nodes);

  JobSession session(options.head);
  spec.after = resolve_jobs(session.client(), dependencies);
  if (plan.uploads) upload_workdir(spec, options.head);
  Submitted submitted = submit_job(session.client(), spec, mode);
  if (options.json) {
    announce_as_json(submitted.id, spec, mode);
  } else {
    // With --wait, standard output belongs to the command.
    announce(options.waits ? stderr : stdout, submitted, spec, mode);
  }
  if (!options.waits) return kOk;
  if (!mode.array_indexes.empty()) return wait_for_jobs(session, {submitted.id});
  return relay_output(session, submitted.id);
}

}  // namespace

Run add_job_submit(App& app) {
  auto options = std::make_shared<SubmitOptions>();
  app.prefix_command();
  set_help(app,
           {.arguments = "COMMAND...",
            .notes = {"COMMAND is a program or a script with its arguments, or a job file (.yaml or .yml).",
                      "Options must come before COMMAND. They override the values in a job file.",
                      "In FILE, %j is the job, %x its name, %u its user, %A the array, %a the array index, "
                      "%n the node's rank, %N the node's name, and %% a percent sign.",
                      "Each job of an array finds its index in TROUPE_ARRAY_INDEX."},
            .examples = {"troupe job submit --gpus 1 --memory 8GiB -- python3 train.py --epochs 10",
                         "troupe job submit --nodes 2 --gpus 8 --launch node -- torchrun train.py",
                         "troupe job submit --array 0-99%8 --output shard-%a.log -- ./process",
                         "troupe job submit --upload-workdir --time-limit 1h30m -- ./train",
                         "troupe job submit --wait --env LR=0.1 train.yaml"}});
  add_head_option(app, options->head);
  add_allocation_options(app, options->job);
  add_batch_options(app, options->job.plan);
  app.add_flag(
      "--wait", options->waits,
      "stream the job's output until it finishes, and exit with its status; an array's output is not shown");
  app.add_flag("--json", options->json, "print the job's number and name as JSON");
  return [options, &app] { return run_submit(app, *options); };
}

}  // namespace troupe::tools
