#include "tools/client/allocation.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <thread>

#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"

namespace troupe::tools {
namespace {

constexpr std::chrono::milliseconds kStartPollInterval{50};
constexpr std::chrono::seconds kAttachTimeout{30};
constexpr std::chrono::seconds kReleaseTimeout{5};

// Waits until the job runs, attaches the command, and returns the exit status for this process.
int attach_when_running(jobs::JobSession& session, const AttachRequest& request,
                        const Interruption& interruption) {
  bool has_shown_reason = false;
  std::optional<std::chrono::steady_clock::time_point> deadline;
  for (;; std::this_thread::sleep_for(kStartPollInterval)) {
    if (std::optional<int> status = interruption.status()) return *status;
    jobs::BatchJob job =
        session.retry([&](HeadClient& client) { return jobs::get_batch_job(client, request.job); });
    if (job.has_finished())
      throw_failure(ErrorKind::cancelled,
                    fmt::format("job {} {} before the command could start: {}", job.id, name_of(job.state),
                                one_line(job.reason, std::string::npos)));
    if (job.state != JobState::running) {
      if (!job.reason.empty() && !std::exchange(has_shown_reason, true))
        fmt::print(stderr, "job {} is waiting for resources: {}\n", job.id,
                   one_line(job.reason, std::string::npos));
      continue;
    }
    if (!deadline) {
      deadline = std::chrono::steady_clock::now() + kAttachTimeout;
      if (!job.spec->is_slurm_script)
        fmt::print(stderr, "job {} is running on {}\n", job.id,
                   one_line(fmt::to_string(fmt::join(jobs::current_nodes(job), ", "))));
    }
    try {
      return run_attached(session, request, interruption);
    } catch (const HeadFailed& failure) {
      // The node may not have started the task yet, or not have rejoined a restarted head.
      bool may_pass = failure.kind() == ErrorKind::unavailable || failure.kind() == ErrorKind::not_found;
      if (!may_pass || std::chrono::steady_clock::now() > *deadline) throw;
    }
  }
}

// An allocation ends by itself when its command detaches, but not if none was attached.
void end_allocation(HeadClient& client, std::uint64_t id, bool has_command_exited) {
  try {
    if (has_command_exited && jobs::await_jobs(client, {id}, kReleaseTimeout)) {
      if (jobs::BatchJob job = jobs::get_batch_job(client, id); job.state != JobState::succeeded)
        report_job_end(job);
      return;
    }
    jobs::stop_jobs(client, {.ids = {id}});
  } catch (const HeadFailed& failure) {
    fmt::print(stderr, "warning: job {0} may still hold its resources ({1}); run `troupe job stop {0}`\n", id,
               failure.what());
  }
}

}  // namespace

int run_in_allocation(jobs::JobSession& session, const std::function<std::uint64_t()>& submit,
                      AttachRequest request) {
  request.stops_job = true;
  Interruption interruption;
  session.give_up_when([&] { return interruption.status().has_value(); });
  request.job = submit();
  try {
    int status = attach_when_running(session, request, interruption);
    end_allocation(session.client(), request.job, !interruption.status());
    return status;
  } catch (const std::exception&) {
    end_allocation(session.client(), request.job, false);
    throw;
  }
}

}  // namespace troupe::tools
