// troupe job
#include "tools/troupe/cli/help.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {

Run add_job(App& app) {
  constexpr Command kCommands[] = {
      {"submit", "submit a command to run on the cluster", add_job_submit},
      {"list", "list batch jobs, and programs such as sweeps that reserve resources (alias: ls)",
       add_job_list},
      {"status", "show a job with its resources and attempts (alias: describe)", add_job_status},
      {"logs", "show the output of a job", add_job_logs},
      {"wait", "wait for jobs to finish, and exit with the status of the first listed job that failed",
       add_job_wait},
      {"stop", "stop jobs and all processes that they started (alias: cancel)", add_job_stop},
      {"hold", "keep waiting jobs from starting", add_job_hold},
      {"release", "allow held jobs to start", add_job_release},
      {"update", "change the time limit, priority or queue of jobs", add_job_update},
      {"requeue", "stop running jobs and queue them again, without using a retry", add_job_requeue},
      {"signal", "send a signal to the commands of running jobs", add_job_signal},
      {"exec", "run a command or a shell in the allocation of a running job", add_job_exec},
      {"shell", "reserve resources and open a shell on them", add_job_shell},
      {"forward", "forward a local port to a server in a running job", add_job_forward},
      {"usage", "show the CPU-hours, GPU-hours and cost of each user and queue", add_job_usage},
      {"ls", "alias of `troupe job list`", add_job_list},
      {"describe", "alias of `troupe job status`", add_job_status},
      {"cancel", "alias of `troupe job stop`", add_job_stop},
  };
  set_help(app,
           {.examples = {"troupe job submit --gpus 1 -- python3 train.py", "troupe job logs --follow 7"}});
  app.allow_one_subcommand();  // In `troupe job submit ls`, "ls" is the user's program.
  Run run = add_command_group(app, kCommands);
  for (const char* alias : {"ls", "describe", "cancel"}) app.get_subcommand(alias).hide();
  return run;
}

}  // namespace troupe::tools
