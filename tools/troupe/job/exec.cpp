// troupe job exec
#include <memory>

#include "core/cluster/step_session.h"
#include "core/os/process.h"
#include "tools/client/attach.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/request_options.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

struct ExecOptions {
  std::optional<std::string> head;
  std::string job;
  std::string unused;
  AttachRequest request;
};

int run_exec(const App& app, const ExecOptions& options) {
  AttachRequest request = options.request;
  request.command = command_after_options(app);
  jobs::JobName name = jobs::parse_job_names({options.job}).front();
  auto find_job = [&](HeadClient& client) {
    return jobs::get_batch_job(client, jobs::resolve_job(client, name)).id;
  };
  jobs::JobSession session(options.head, std::nullopt);
  if (request.command == std::vector<std::string>{"srun", slurm::kRunnerArgument}) {
    request.session = slurm::step_session_id(request.session, environment_value("TROUPE_ATTEMPT"));
    session.set_max_outage(slurm::kMaxStepOutage);
    request.job = session.retry(find_job);
  } else {
    session = jobs::JobSession(options.head);  // It fails at once without a head.
    request.job = find_job(session.client());
  }
  Interruption interruption;
  session.give_up_when([&] { return interruption.status().has_value(); });
  return run_attached(session, request, interruption);
}

}  // namespace

Run add_job_exec(App& app) {
  auto options = std::make_shared<ExecOptions>();
  app.add_option("JOB", options->job, "job number, or ARRAY_INDEX for one job of an array")->required();
  // CLI11 leaves a subcommand at "--" unless a positional argument is unfilled, and it splits values such as
  // "[a,b]". This argument therefore accepts nothing, and the command's words stay unchanged in remaining().
  app.prefix_command();
  app.validate_positionals();
  app.add_option("COMMAND", options->unused, "program to run, with its arguments")
      ->default_str("$SHELL on a terminal")
      ->check([](const std::string&) -> std::string { return "is read from the remaining arguments"; });
  add_head_option(app, options->head);
  add_integer(app, options->request.rank, {"--rank", "N", "rank of the node to run on"}, 0, INT32_MAX);
  app.add_flag("-t,--tty", options->request.terminal, "run the command on a pseudo-terminal");
  set_help(app, {.arguments = "JOB [-- COMMAND...]",
                 .notes = {"The command has the job's environment, working directory and GPUs. The exit "
                           "status is the command's."},
                 .examples = {"troupe job exec 7 -- nvidia-smi", "troupe job exec 7 --rank 1 --tty -- top",
                              "troupe job exec 7"}});
  return [options, &app] { return run_exec(app, *options); };
}

}  // namespace troupe::tools
