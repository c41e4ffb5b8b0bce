// troupe job shell
#include <unistd.h>

#include <filesystem>
#include <memory>

#include "actors/jobs/submission.h"
#include "tools/client/allocation.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/request_options.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

struct ShellOptions {
  RequestOptions job;
  std::optional<std::string> head;
  bool terminal = false;
};

int run_shell(const App& app, const ShellOptions& options) {
  jobs::JobRequest wanted = parsed_request(app, options.job);
  bool is_on_terminal = ::isatty(STDIN_FILENO) != 0 && ::isatty(STDOUT_FILENO) != 0;
  AttachRequest request{.command = std::exchange(wanted.command, {}),
                        .terminal = options.terminal || is_on_terminal};
  if (wanted.name.empty())
    wanted.name = request.command.empty()
                      ? "shell"
                      : std::filesystem::path(request.command.front()).filename().string();
  jobs::PreparedJob job{jobs::make_job_spec(wanted), wanted.uploads};
  jobs::JobSession session(options.head);
  job.spec.interactive = true;
  return run_in_allocation(session, [&] { return jobs::submit_job(session, job).id; }, std::move(request));
}

}  // namespace

Run add_job_shell(App& app) {
  auto options = std::make_shared<ShellOptions>();
  app.prefix_command();
  add_head_option(app, options->head);
  add_job_options(app, options->job, jobs::JobOption::Scope::allocation);
  app.get_option("--name")->default_str("shell, or the name of the program");
  app.get_option("--workdir")->default_str("the current directory");
  app.add_flag("-t,--tty", options->terminal,
               "run COMMAND on a pseudo-terminal even if there is no local terminal");
  set_help(app, {.arguments = "[-- COMMAND...]",
                 .notes = {"Without COMMAND, this runs $SHELL. The resources are released when it exits, and "
                           "the exit status is its own."},
                 .examples = {"troupe job shell --gpus 1 --time-limit 2h",
                              "troupe job shell --cpus 4 -- python3"}});
  return [options, &app] { return run_shell(app, *options); };
}

}  // namespace troupe::tools
