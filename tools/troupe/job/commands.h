// The subcommands of `troupe job`. Each adds its options to `app` and returns the function that runs it.
#pragma once

#include "tools/troupe/cli/head_client.h"

namespace troupe::tools {

Run add_job_submit(App& app);
Run add_job_list(App& app);
Run add_job_status(App& app);
Run add_job_logs(App& app);
Run add_job_wait(App& app);
Run add_job_stop(App& app);
Run add_job_hold(App& app);
Run add_job_release(App& app);
Run add_job_update(App& app);
Run add_job_requeue(App& app);
Run add_job_signal(App& app);
Run add_job_exec(App& app);
Run add_job_shell(App& app);
Run add_job_forward(App& app);
Run add_job_usage(App& app);

}  // namespace troupe::tools
