// troupe job status
#include <fmt/core.h>
#include <fmt/ranges.h>

#include <memory>

#include "actors/jobs/queries.h"
#include "core/text/local_time.h"
#include "core/text/strings.h"
#include "core/text/units.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/client/use_views.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

struct StatusOptions {
  std::optional<std::string> head;
  std::string job;
  bool json = false;
};

std::string local_time(std::int64_t unix_ms) {
  return unix_ms == 0 ? "" : text::format_local_time(unix_ms / 1000);
}

std::string duration_or_empty(std::int64_t milliseconds) {
  return milliseconds <= 0 ? "" : text::format_duration(static_cast<double>(milliseconds) / 1000);
}

// Returns nothing for an empty value.
std::string field_line(const char* name, const std::string& value) {
  if (value.empty()) return "";
  return fmt::format("{:<13}{}\n", std::string(name) + ":", one_line(value, std::string::npos));
}

std::string describe_spec(const JobSpec& spec) {
  std::string resources = spec.resources.empty() ? "none" : show_amounts(spec.resources);
  std::string out = field_line("User", spec.user);
  out += field_line("Queue", spec.queue);
  out += field_line("Priority", fmt::format("{}{}", spec.priority, spec.preemptible ? ", preemptible" : ""));
  out += field_line("Command", spec.interactive ? "(interactive)" : text::quoted_command(spec.command));
  out += field_line("Workdir", spec.workdir + (spec.tree.empty() ? "" : " (uploaded)"));
  out +=
      field_line("Resources", spec.nodes == 1 ? resources : fmt::format("{} x ({})", spec.nodes, resources));
  if (spec.launch != JobLaunch::once) out += field_line("Launch", name_of(spec.launch));
  if (!spec.topology.required.empty()) out += field_line("Topology", "within one " + spec.topology.required);
  if (!spec.topology.preferred.empty())
    out += field_line("Topology", "preferably within one " + spec.topology.preferred);
  out += field_line("Time limit", duration_or_empty(spec.time_limit));
  out += field_line("Estimate", duration_or_empty(spec.estimate));
  out += field_line("Output", spec.output);
  out += field_line("Error", spec.error);
  out += field_line("After", fmt::to_string(fmt::join(dependencies_of(spec), ", ")));
  return out;
}

std::string describe_history(const jobs::BatchJob& job) {
  if (job.history.empty()) return "";
  Table table({"ATTEMPT", "NODES", "STARTED", "TIME", "CAUSE", "STATUS", "NOTE"});
  for (const JobAttempt& attempt : job.history) {
    std::string time =
        attempt.ended == 0
            ? show_age(attempt.started / 1000)
            : text::format_duration(static_cast<double>(attempt.ended - attempt.started) / 1000);
    table.add({std::to_string(attempt.number),
               fmt::to_string(fmt::join(jobs::distinct_nodes(attempt.nodes), ",")),
               local_time(attempt.started), time,
               attempt.cause == AttemptCause::none ? "running" : name_of(attempt.cause),
               attempt.status < 0 ? "-" : std::to_string(attempt.status), attempt.message});
  }
  std::string out = "\n" + table.text();
  if (job.history.front().number > 1)
    out +=
        fmt::format("Attempts before number {} are no longer in the history.\n", job.history.front().number);
  if (std::string failure = describe_first_failure(job); !failure.empty()) out += "\n" + failure;
  return out;
}

std::string describe_job(const jobs::BatchJob& job) {
  std::string out = field_line("Job", job_label(job));
  out += field_line("Name", job.spec->name);
  out += field_line("State", fmt::format("{}{}", name_of(job.state), job.held ? " (held)" : ""));
  out += field_line("Reason", job.reason);
  if (job.status >= 0) out += field_line("Exit status", std::to_string(job.status));
  out += describe_spec(*job.spec);
  out += field_line("Nodes", fmt::to_string(fmt::join(jobs::current_nodes(job), ", ")));
  out += field_line("Submitted", local_time(job.submitted_ms));
  out += field_line("Started", local_time(job.began_ms));
  out += field_line("Ended", local_time(job.ended_ms));
  if (job.began_ms != 0) out += field_line("Run time", text::format_duration(run_seconds(job)));
  if (!job.history.empty()) {
    UseTexts use = describe_use(job.history.back(), *job.spec);
    out += field_line("CPU use", use.cpu) + field_line("Memory use", use.memory) +
           field_line("GPU use", use.gpu);
  }
  out += field_line("Attempts", fmt::format("{} of {}", job.attempts, std::uint64_t{job.spec->retries} + 1));
  out += field_line("Restarts", std::to_string(std::max(job.starts, 1U) - 1));
  return out + describe_history(job);
}

std::string describe_array(const std::vector<jobs::BatchJob>& jobs) {
  const jobs::BatchJob& first = jobs.front();
  std::string out = field_line("Array", std::to_string(first.submission));
  out += field_line("Name", first.spec->name);
  out += field_line("Jobs", fmt::format("{} ({})", jobs.size(), summarize_states(jobs)));
  if (first.spec->array_limit > 0)
    out += field_line("Limit", fmt::format("{} at once", first.spec->array_limit));
  return out + describe_spec(*first.spec) + "\n" + job_table(jobs);
}

nlohmann::ordered_json array_json(const std::vector<jobs::BatchJob>& jobs) {
  const jobs::BatchJob& first = jobs.front();
  nlohmann::ordered_json out = {{"job", first.submission},
                                {"name", first.spec->name},
                                {"user", first.spec->user},
                                {"queue", first.spec->queue},
                                {"array_limit", first.spec->array_limit}};
  for (JobState state : jobs::kJobStates)
    out["states"][name_of(state)] = std::ranges::count(jobs, state, &jobs::BatchJob::state);
  nlohmann::ordered_json& list = out["jobs"];
  for (const jobs::BatchJob& job : jobs) list.push_back(job_summary_json(job));
  return out;
}

int run_status(const StatusOptions& options) {
  jobs::JobName name = jobs::parse_job_names({options.job}).front();
  HeadClient client(options.head);
  std::uint64_t id = jobs::resolve_job(client, name);
  std::vector<jobs::BatchJob> jobs = jobs::list_batch_jobs(client, {.ids = {id}});
  if (!jobs.empty() && jobs.front().id != id) {
    write_output(stdout, options.json ? json_line(array_json(jobs)) : describe_array(jobs));
    return kOk;
  }
  jobs::BatchJob job = jobs::get_batch_job(client, id);
  write_output(stdout, options.json ? json_line(job_details_json(job)) : describe_job(job));
  return kOk;
}

}  // namespace

Run add_job_status(App& app) {
  auto options = std::make_shared<StatusOptions>();
  app.add_option("JOB", options->job, "job or array number, or ARRAY_INDEX for one job of an array")
      ->required();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe job status 7", "troupe job status 7_3 --json"}});
  return [options] { return run_status(*options); };
}

}  // namespace troupe::tools
