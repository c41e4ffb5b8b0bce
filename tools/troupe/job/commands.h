// The subcommands of `troupe job`. Each adds its options to `app` and returns the function that runs it.
#pragma once

#include "tools/troupe/command.h"

namespace troupe::tools {

Run add_job_submit(CLI::App& app);
Run add_job_list(CLI::App& app);
Run add_job_status(CLI::App& app);
Run add_job_logs(CLI::App& app);
Run add_job_wait(CLI::App& app);
Run add_job_stop(CLI::App& app);
Run add_job_hold(CLI::App& app);
Run add_job_release(CLI::App& app);
Run add_job_exec(CLI::App& app);
Run add_job_shell(CLI::App& app);
Run add_job_usage(CLI::App& app);

}  // namespace troupe::tools
