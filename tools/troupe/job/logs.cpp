// troupe job logs

#include <memory>

#include "tools/client/job_output.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

struct LogsOptions {
  std::optional<std::string> head;
  std::string job;
  std::uint32_t lines = 100;
  bool all = false;
  jobs::LogSelection selection;
};

int run_logs(const App& app, const LogsOptions& options) {
  if (options.all && app.count("--lines") > 0) throw UsageError("--all and --lines cannot be combined");
  jobs::JobName name = jobs::parse_job_names({options.job}).front();
  jobs::LogSelection selection = options.selection;
  if (!options.all) selection.lines = options.lines;
  jobs::JobSession session(options.head);
  print_job_log(session, jobs::resolve_job(session.client(), name), selection);
  return kOk;
}

}  // namespace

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
