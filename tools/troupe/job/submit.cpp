// troupe job submit
#include <fmt/core.h>

#include <memory>

#include "actors/jobs/job_file.h"
#include "actors/jobs/submission.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/request_options.h"
#include "tools/troupe/job/commands.h"
#include "tools/troupe/job/wait.h"

namespace troupe::tools {
namespace {

struct SubmitOptions {
  RequestOptions job;
  std::optional<std::string> head;
  bool json = false;
  bool waits = false;
};

jobs::JobRequest request_to_submit(const App& app, const SubmitOptions& options) {
  jobs::JobRequest request = parsed_request(app, options.job);
  if (request.command.empty())
    throw UsageError("a command or a job file is required, as in `troupe job submit -- python3 train.py`");
  if (jobs::is_job_file(request.command.front())) merge_job_file(app, request);
  return request;
}

void announce_as_json(std::uint64_t id, const jobs::PreparedJob& job) {
  nlohmann::ordered_json line = {{"job", id}, {"name", job.spec.name}};
  if (!job.array_indexes.empty()) line["jobs"] = {id + 1, id + job.array_indexes.size()};
  write_output(stdout, json_line(line));
}

void announce(std::FILE* stream, const jobs::Submitted& submitted, const jobs::PreparedJob& job) {
  std::uint64_t id = submitted.id;
  if (job.array_indexes.empty()) {
    write_output(stream, fmt::format("job {0}: submitted; `troupe job logs {0}` shows its output, and "
                                     "`troupe job wait {0}` waits for it\n",
                                     id));
  } else {
    write_output(stream, fmt::format("job {0}: submitted as an array of {1}; `troupe job logs {0}_{2}` shows "
                                     "the output of the first, and `troupe job wait {0}` waits for all\n",
                                     id, count_of(job.array_indexes.size(), "job", "jobs"),
                                     job.array_indexes.front()));
  }
  if (job.held) {
    fmt::print(stderr, "job {0} is held; `troupe job release {0}` allows it to start\n", id);
  } else if (!submitted.reason.empty()) {
    bool is_ready =
        job.after.empty() && job.after_any.empty() && job.after_failure.empty() && job.spec.begin == 0;
    fmt::print(stderr, "job {} is waiting{}: {}\n", id, is_ready ? " for resources" : "",
               one_line(submitted.reason, std::string::npos));
  }
}

int run_submit(const App& app, const SubmitOptions& options) {
  jobs::PreparedJob job = jobs::prepare_job(request_to_submit(app, options), options.head);
  jobs::JobSession session(options.head);
  jobs::Submitted submitted = jobs::submit_job(session, job);
  if (options.json) {
    announce_as_json(submitted.id, job);
  } else {
    // With --wait, standard output belongs to the command.
    announce(options.waits ? stderr : stdout, submitted, job);
  }
  if (!options.waits) return kOk;
  if (!job.array_indexes.empty()) return wait_for_jobs(session, {submitted.id});
  return report_job_end(jobs::relay_job_log(session, submitted.id, write_job_output));
}

}  // namespace

Run add_job_submit(App& app) {
  auto options = std::make_shared<SubmitOptions>();
  app.prefix_command();
  set_help(
      app,
      {.arguments = "COMMAND...",
       .notes =
           {"COMMAND is a program or a script with its arguments, or a job file (.yaml or .yml).",
            "Options must come before COMMAND. They override a job file, and the #SBATCH lines of a script.",
            "In FILE, %j is the job, %x its name, %u its user, %A the array, %a the array index, "
            "%n the node's rank, %N the node's name, and %% a percent sign.",
            "Each job of an array finds its index in TROUPE_ARRAY_INDEX."},
       .examples = {"troupe job submit --gpus 1 --memory 8GiB -- python3 train.py --epochs 10",
                    "troupe job submit --nodes 2 --gpus 8 --launch node -- torchrun train.py",
                    "troupe job submit --array 0-99%8 --output shard-%a.log -- ./process",
                    "troupe job submit --upload-workdir --time-limit 1h30m -- ./train",
                    "troupe job submit --wait --env LR=0.1 train.yaml"}});
  add_head_option(app, options->head);
  add_job_options(app, options->job, jobs::JobOption::Scope::batch);
  app.add_flag(
      "--wait", options->waits,
      "stream the job's output until it finishes, and exit with its status; an array's output is not shown");
  app.add_flag("--json", options->json, "print the job's number and name as JSON");
  return [options, &app] { return run_submit(app, *options); };
}

}  // namespace troupe::tools
