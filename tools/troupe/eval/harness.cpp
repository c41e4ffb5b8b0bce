#include "tools/troupe/eval/harness.h"

#include <fmt/core.h>
#include <unistd.h>

#include <csignal>
#include <functional>
#include <thread>

#include "actors/finetune/io/files.h"
#include "actors/jobs/submission.h"
#include "actors/support/checked.h"
#include "core/os/child_process.h"
#include "core/programs/python_interpreters.h"
#include "core/text/strings.h"
#include "tools/client/job_output.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

// While it exists, the signals that would end this process call `stop` on another thread instead. The work
// then fails, and the command removes its files as after any failure.
class StopOnSignal {
 public:
  explicit StopOnSignal(std::function<void()> stop) {
    sigset_t signals;
    sigemptyset(&signals);
    for (int number : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&signals, number);
    ::pthread_sigmask(SIG_BLOCK, &signals, &before_);
    watcher_ = std::jthread([signals, stop = std::move(stop)](const std::stop_token& token) {
      constexpr timespec kPollInterval{0, 50'000'000};
      while (!token.stop_requested())
        if (::sigtimedwait(&signals, nullptr, &kPollInterval) > 0) stop();
    });
  }
  ~StopOnSignal() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;

 private:
  sigset_t before_{};
  std::jthread watcher_;
};

void run_job(const jobs::JobRequest& request, const std::optional<std::string>& head) {
  jobs::JobSession session(head);
  jobs::Submitted job = jobs::submit_job(session, jobs::prepare_job(request, head));
  StopOnSignal stopper([&] {
    try {
      jobs::JobSession other(head);
      jobs::stop_and_wait(other, {job.id});
    } catch (const std::exception& error) {
      fmt::print(stderr, "cannot stop job {}: {}\n", job.id, error.what());
      std::_Exit(kFailed);
    }
  });
  fmt::print(stderr, "job {} {}\n", job.id,
             job.reason.empty() ? "runs the evaluation" : "is waiting: " + text::one_line(job.reason, 1000));
  jobs::BatchJob ended = jobs::relay_job_log(
      session, job.id, [](bool /*is_error*/, std::string_view bytes) { write_output(stderr, bytes); });
  if (ended.state != JobState::succeeded)
    throw Failed(
        fmt::format("job {} {}: {}", job.id, name_of(ended.state), text::one_line(ended.reason, 1000)));
}

}  // namespace

int run_to_end(const std::vector<std::string>& command) {
  ChildProcess child = checked(ChildProcess::spawn({.executable = checked(find_program(command[0])),
                                                    .arguments = command,
                                                    .environment = overlay_environment({}, {}),
                                                    .directory = {},
                                                    .fds = {{STDERR_FILENO, STDOUT_FILENO}},
                                                    .new_group = false,
                                                    .death_signal = SIGKILL}));
  StopOnSignal stopper([pid = child.pid()] { ::kill(pid, SIGTERM); });
  for (;;)
    if (auto status = child.wait_for(std::chrono::hours(1))) return *status;
}

void run_harness(const std::filesystem::path& directory, std::optional<jobs::JobRequest> job,
                 const std::optional<std::string>& head) {
  std::filesystem::path script = directory / "harness.py";
  finetune::write_text_file(script, std::string(harness_script()));
  std::vector<std::string> known = python_interpreters();
  // A job with packages or an image of its own has that interpreter first in its PATH.
  bool uses_path = known.empty() || (job && !(job->requirements.empty() && job->image.empty()));
  std::vector<std::string> command = {uses_path ? "python3" : known.front(), script, directory};
  if (!job) {
    if (int status = run_to_end(command); status != 0)
      throw Failed("the evaluation has failed: " + describe_exit(status));
    return;
  }
  job->command = command;
  if (job->name.empty()) job->name = "eval";
  run_job(*job, head);
}

}  // namespace troupe::tools
