#include "tools/troupe/sweep/sweep.h"

#include "tools/troupe/cli/help.h"

namespace troupe::tools {

Run add_sweep(App& app) {
  constexpr Command kCommands[] = {
      {"run", "start a sweep", add_sweep_run},
      {"resume", "resume an interrupted sweep, or extend a finished one", add_sweep_resume},
      {"list", "list the sweeps in a directory", add_sweep_list},
      {"status", "show the progress of a sweep", add_sweep_status},
      {"best", "show the best trial", add_sweep_best},
      {"trials", "list all trials", add_sweep_trials},
      {"stop", "interrupt a sweep that another process is running", add_sweep_stop},
      {"report", "write an HTML report with charts", add_sweep_report},
      {"preview", "show what a sweep file would run (a dry run)", add_sweep_preview},
      {"ask", "get the parameters of the next trial, to run it yourself", add_sweep_ask},
      {"tell", "report the result of a trial from `troupe sweep ask`", add_sweep_tell},
  };
  set_help(app, {.notes = {"Only run and resume contact a cluster. The others use the sweep's directory."},
                 .examples = {"troupe sweep run sweep.yaml", "troupe sweep best"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
