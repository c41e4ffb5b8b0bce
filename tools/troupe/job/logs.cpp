// troupe job logs
#include "tools/troupe/job/logs.h"

#include <fmt/core.h>

#include <memory>
#include <thread>

#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/job/commands.h"
#include "tools/troupe/client/job_views.h"

namespace troupe::tools {
namespace {

constexpr std::chrono::milliseconds kMinPollInterval{5};
constexpr std::chrono::milliseconds kMaxPollInterval{200};

struct LogsOptions {
  std::optional<std::string> head;
  std::string job;
  std::uint32_t lines = 100;
  bool all = false;
  LogSelection selection;
};

LogSink standard_streams(std::uint64_t id) {
  return {
      .write = [](bool is_error, std::string_view bytes) { write_output(is_error ? stderr : stdout, bytes); },
      .header = [](const std::string& line) { fmt::print(stderr, "{}\n", line); },
      .note = [](const std::string& sentence) { fmt::print(stderr, "note: {}\n", sentence); },
      .hint = fmt::format("`troupe job logs {} --all` shows everything", id)};
}

void print_unless_succeeded(const BatchJob& job) {
  if (job.state == JobState::SUCCEEDED) return;
  std::string reason = one_line(job.reason, std::string::npos);
  if (job.state == JobState::WAITING && job.starts == 0) {
    fmt::print(stderr, "job {} has not started{}\n", job_label(job),
               reason.empty() ? "; `troupe job list` shows the reason" : ": " + reason);
  } else if (!reason.empty()) {
    fmt::print(stderr, "job {} {}: {}\n", job_label(job), job_state_name(job.state), reason);
  }
}

int run_logs(const App& app, const LogsOptions& options) {
  if (options.all && app.count("--lines") > 0) throw UsageError("--all and --lines cannot be combined");
  JobName name = parse_job_names({options.job}).front();
  LogSelection selection = options.selection;
  if (!options.all) selection.lines = options.lines;
  JobSession session(options.head);
  print_job_log(session, resolve_job(session.client(), name), selection);
  return kOk;
}

}  // namespace

StreamedLog stream_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection) {
  JobLogReader reader(selection, standard_streams(id));
  BatchJob job;
  auto read_once = [&](HeadClient& client) {
    job = get_batch_job(client, id);
    return reader.read(client, job, session.has_just_reconnected());
  };
  if (!selection.follows) {
    read_once(session.client());
    return {job, reader.missing_bytes()};
  }
  for (auto interval = kMinPollInterval;; interval = std::min(interval * 2, kMaxPollInterval)) {
    if (session.retry(read_once)) interval = kMinPollInterval;
    if (reader.is_done(job)) return {job, reader.missing_bytes()};
    if (job.has_finished()) {
      std::this_thread::sleep_for(interval);
    } else {
      // Unlike a sleep, this returns as soon as the job finishes.
      session.retry([&](HeadClient& client) { return await_jobs(client, {id}, interval); });
    }
  }
}

void print_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection) {
  print_unless_succeeded(stream_job_log(session, id, selection).job);
}

Run add_job_logs(App& app) {
  auto options = std::make_shared<LogsOptions>();
  app.add_option("JOB", options->job, "job number, or ARRAY_INDEX for one job of an array")->required();
  add_head_option(app, options->head);
  add_integer(app, options->lines, {"-n,--lines", "N", "number of recent lines to show per node"}, 0,
              UINT32_MAX);
  app.add_flag("--all", options->all, "show all output that is kept");
  app.add_flag("-f,--follow", options->selection.follows, "stream new output until the job finishes");
  add_integer(app, options->selection.attempt,
              {"--attempt", "N", "attempt to show, starting at 1", "all attempts"}, 1, INT32_MAX);
  add_integer(app, options->selection.rank,
              {"--rank", "N", "rank of the node to show, starting at 0", "all nodes"}, 0, INT32_MAX);
  set_help(app, {.notes = {"The job's standard output and standard error are both printed to standard "
                           "output. Notes about missing output are printed to standard error."},
                 .examples = {"troupe job logs 7", "troupe job logs --follow 7",
                              "troupe job logs --all --rank 1 7"}});
  return [options, &app] { return run_logs(app, *options); };
}

}  // namespace troupe::tools
