// A job on this node: its zygote, or, where the program cannot be forked, the launcher that executes it; and
// its log.
//
// Owner: AgentState. Thread: the control thread. Workers are owned by AgentState and started here, a bounded
// number at a time; what fails for a moment is tried again (start_retry.h). Errors reach the workers that
// wait, through could_not_start.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/control/executor.h"
#include "core/os/job_cgroup.h"
#include "runtime/agent/job_owner.h"
#include "runtime/agent/log_file.h"
#include "runtime/agent/stage_program.h"
#include "runtime/agent/start_retry.h"
#include "runtime/agent/starter.h"
#include "runtime/agent/upload_scratch.h"
#include "runtime/agent/worker_process.h"

namespace troupe {

struct JobDescription {
  std::uint64_t id = 0;
  std::string name, executable, directory;
  std::uint64_t fingerprint = 0;
  std::vector<std::string> arguments, environment;
  ProgramManifest manifest;  // It has no files if the nodes run the executable as it is installed there.
  std::int64_t started_unix_ms = 0;
  bool driver_exited = false;
  std::optional<JobOwner> owner;  // There is none for a job of the cluster token.
  std::optional<Error> refusal;   // If it is set, this node cannot run the job.
};

class Job {
 public:
  struct Hooks {
    std::function<WorkerStart(const WorkerProcess&)> parameters;
    std::function<wire::WorkersAgent::Client(const WorkerProcess&)> host;
    std::function<void(Job&, std::string_view line, bool is_error)> output;  // of the zygote
    Starter::Factory start;
    kj::Duration patience = 30 * kj::SECONDS;           // until the zygote is ready
    std::string launcher;                               // program that executes workers
    std::function<std::vector<std::string>()> cluster;  // variables that name it; none: not told
    std::function<kj::Promise<Result<StagedProgram>>(StageRequest)> stage;
    std::string scratch_directory;  // Replaces a working directory that this node lacks.
  };

  Job(Executor& loop, JobDescription description, std::string log, Hooks hooks);
  ~Job() noexcept(false);

  const JobDescription& description() const { return description_; }
  LogFile& log_file() { return log_; }
  struct Printing {
    std::size_t bytes = 0;    // Of the output that the driver may not have printed yet.
    bool is_awaited = false;  // The head has been asked to tell when it has.
  };
  Printing& printing() { return printing_; }
  bool ended() const { return ended_; }
  // Returns how long ago the program became available on this node; zero while it is being staged.
  kj::Duration time_since_staging() const;

  // Limits the processes of a job that runs as its owner's account. Call it before starting their workers.
  void confine(const CgroupLimits& limits);
  void start(std::shared_ptr<WorkerProcess> worker);
  // Stages the program without starting it; call confine() first. Resolves to the reason if this node, whose
  // name is given, cannot run it. Rejects if staging failed for a reason that may pass.
  kj::Promise<std::optional<Error>> check_program(const std::string& node_name);
  // Ends every process of the job, its actors in order; resolves when all are reaped.
  kj::Promise<void> end();

 private:
  static constexpr std::size_t kAtOnce = 64;
  enum class Launching { off, staging, coming, ready };

  void pump();
  // job_staging.cpp
  void prepare_environment();  // It continues with prepare_program().
  void on_environment_staged(const Result<StagedProgram>& staged);
  std::vector<std::string> variables_of(const WorkerProcess& worker) const;
  // job_container.cpp
  bool has_program_in_image() const;
  Result<void> move_into_container(SpawnOptions& zygote) const;
  // job_program.cpp
  void prepare_program();
  kj::Promise<Result<StagedProgram>> stage(bool accepts_any_build);
  void on_staged(Result<StagedProgram> staged);
  void refuse_waiting(const Error& why);
  Error report_refusal(const std::string& node_name, const Error& why);
  std::optional<Account> account() const {
    return description_.owner ? description_.owner->account : std::nullopt;
  }
  std::string working_directory();
  std::vector<std::string> environment() const;

  void start_launcher();
  kj::Promise<void> end_launcher();
  void arm_patience();
  void launch(std::shared_ptr<WorkerProcess> worker);
  void not_started(std::shared_ptr<WorkerProcess> worker, const Error& why);
  void no_room(std::shared_ptr<WorkerProcess> worker);
  void try_later(const Error& why);
  void launcher_gone(int wait_status);
  void fail_waiting(const Error& why);
  Error no_launcher(int wait_status) const;

  Executor& loop_;
  JobDescription description_;
  LogFile log_;
  Hooks hooks_;
  Printing printing_;
  StagedProgram program_;
  std::shared_ptr<UploadScratch> upload_scratch_;
  std::vector<Relocation> relocations_;  // They have been applied to description_, in this order.
  std::optional<JobCgroup> cgroup_;
  kj::TimePoint staged_at_ = kj::origin<kj::TimePoint>();
  std::string last_refusal_;
  bool uses_scratch_directory_ = false;
  bool executes_ = false;  // the program cannot be forked
  Launching launching_ = Launching::off;
  std::uint64_t attempt_ = 0;
  std::unique_ptr<Starter> launcher_;
  std::deque<std::string> last_errors_;
  std::deque<std::shared_ptr<WorkerProcess>> waiting_;
  std::vector<std::shared_ptr<WorkerProcess>> resting_;  // had no room, and will wait again in a moment
  std::unordered_map<std::uint64_t, std::shared_ptr<WorkerProcess>> launched_;  // by token = process id
  std::unordered_map<pid_t, std::shared_ptr<WorkerProcess>> running_;
  std::unordered_map<pid_t, std::shared_ptr<WorkerProcess>> orphans_;  // their parent is gone, they not yet
  StartRetry retry_;
  bool pausing_ = false;  // until the next try
  bool ended_ = false;
  bool too_slow_ = false;
  bool switch_ = false;  // the zygote has said that it cannot fork
  kj::Maybe<kj::Own<kj::PromiseFulfiller<void>>> tell_gone_;
  kj::Maybe<kj::ForkedPromise<void>> end_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires with this, for tasks on the loop
};

}  // namespace troupe
