// The part of Job that makes its program and its working directory available on this node.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "core/blobs/upload_name.h"
#include "core/cluster/release.h"
#include "core/config/kept_files.h"
#include "core/control/kj_error.h"
#include "core/os/process.h"
#include "core/programs/python_interpreters.h"
#include "runtime/agent/job.h"
#include "runtime/environment/container.h"
#include "runtime/environment/description.h"
#include "runtime/worker/fallback_directory.h"
#include "runtime/worker/inherited_attributes.h"

namespace troupe {
namespace {

constexpr auto kReportStagingAfter = 5 * kj::SECONDS;

}  // namespace

std::vector<std::string> Job::environment() const {
  std::vector<std::string> own = {kRoleVariable,       kWorkerVariable,    kZygoteVariable,
                                  kLauncherVariable,   "TROUPE_TOKEN",     "TROUPE_HEAD",
                                  kUploadNameVariable, "TROUPE_ANCESTORS", "TROUPE_DRIVER_ARGUMENTS"};
  std::vector<std::string> environment;
  bool is_service = is_shared_service(description_.environment);
  if (description_.owner) {
    // The agent's environment may hold the operator's secrets.
    environment = description_.environment;
    for (const std::string& name : own) erase_variable(environment, name);
    if (is_service)
      replace_variable(environment, "PATH",
                       find_variable(environment, "PATH").value_or("/bin") + ":" + environment_value("PATH"));
    set_owner_variables(environment, *description_.owner);
  } else {
    std::vector<std::string> inherited = description_.environment;
    if (is_service)
      std::erase_if(inherited, [](const std::string& entry) { return !entry.starts_with("TROUPE_"); });
    environment = overlay_environment(inherited, own);
    // An agent that a batch job has started has that job's description.
    for (const char* name : kDescriptionVariables) {
      if (!find_variable(description_.environment, name)) erase_variable(environment, name);
    }
    // They describe the allocation of the agent. Lightning, for example, would take SLURM_NTASKS as its world
    // size.
    std::erase_if(environment, [this](const std::string& entry) {
      return entry.starts_with("SLURM_") && !entry.starts_with("SLURM_CONF=") &&
             std::ranges::count(description_.environment, entry) == 0;
    });
  }
  static const std::vector<std::string> interpreters = python_interpreters();
  replace_variable(environment, kNodePythonVariable, interpreters.empty() ? "" : interpreters.front());
  static const std::string libraries =
      std::filesystem::path(own_executable()).parent_path() / "../lib/troupe";
  replace_variable(environment, "TROUPE_NODE_LIBRARIES", libraries);
  // The node must find the files that a service keeps.
  if (auto kept = kept_files_directory(description_.owner ? description_.owner->directory : "");
      is_service && kept)
    replace_variable(environment, kKeptFilesVariable, *kept);
  inherit_machine_variables(environment);
  set_tls_variables(environment);
  return environment;
}

std::string Job::working_directory() {
  auto exists = [this](const std::string& directory) {
    FileAccessAs as_owner(account());
    std::error_code ignored;
    return !directory.empty() && std::filesystem::exists(directory + "/.", ignored);
  };
  if (description_.directory.empty() || exists(description_.directory)) return description_.directory;
  for (const std::string& entry : description_.environment) {
    std::string later = entry.substr(entry.find('=') + 1);
    if (entry.starts_with(kFallbackDirectoryVariable) && exists(later)) return later;
  }
  std::error_code ignored;  // Starting the process reports the problem.
  {
    FileAccessAs as_owner(account());
    std::filesystem::create_directories(hooks_.scratch_directory, ignored);
  }
  if (!std::exchange(uses_scratch_directory_, true)) {
    hooks_.output(*this,
                  fmt::format("this node lacks the working directory {}, so relative paths refer to {}",
                              description_.directory, hooks_.scratch_directory),
                  true);
  }
  return hooks_.scratch_directory;
}

// This runs before each zygote starts, because the installed files may have changed since the last one.
void Job::prepare_program() {
  if (description_.refusal) return refuse_waiting(*description_.refusal);
  if (is_shared_service(description_.environment)) {
    description_.executable = hooks_.launcher;
    description_.manifest = {};
    program_ = {};
  }
  if (description_.manifest.files.empty() || has_program_in_image()) {
    program_.executable = description_.executable;
    return start_launcher();
  }
  launching_ = Launching::staging;
  auto staging =
      stage(std::all_of(waiting_.begin(), waiting_.end(), [](const auto& worker) { return worker->shared; }));
  loop_.spawn("staging a program",
              staging.then([this, alive = std::weak_ptr<int>(alive_)](Result<StagedProgram> staged) {
                if (!alive.expired()) on_staged(std::move(staged));
              }));
}

// The members may be of shared classes, so another build of the program is no reason to refuse it yet.
kj::Promise<std::optional<Error>> Job::check_program(const std::string& node_name) {
  if (description_.refusal) return std::optional(report_refusal(node_name, *description_.refusal));
  if (launching_ == Launching::coming || launching_ == Launching::ready || has_program_in_image())
    return std::optional<Error>();
  return stage(true).then([this, node_name, alive = std::weak_ptr<int>(alive_)](
                              Result<StagedProgram> staged) -> kj::Promise<std::optional<Error>> {
    if (staged) return std::optional<Error>();
    if (alive.expired() || ended_ || StartRetry::may_pass(staged.error()))
      return kj_exception(staged.error());
    return std::optional(report_refusal(node_name, staged.error()));
  });
}

kj::Promise<Result<StagedProgram>> Job::stage(bool accepts_any_build) {
  StageRequest request{description_.manifest, environment(), working_directory()};
  request.accepts_any_build = accepts_any_build;
  request.has_durable_actors =
      std::ranges::any_of(waiting_, [](const auto& worker) { return worker->is_durable; });
  request.job_started_unix_ms = description_.started_unix_ms;
  request.driver_exited = description_.driver_exited;
  if (cgroup_) request.cgroups = cgroup_->process_files();
  std::weak_ptr<int> alive = alive_;
  auto report_delay = loop_.timer().afterDelay(kReportStagingAfter).then([this, alive] {
    if (!alive.expired()) hooks_.output(*this, "this node is still downloading the program", true);
    return kj::Promise<Result<StagedProgram>>(kj::NEVER_DONE);
  });
  auto staging = hooks_.stage(std::move(request)).exclusiveJoin(kj::mv(report_delay));
  return staging.then([this, alive](Result<StagedProgram> staged) {
    if (!alive.expired() && staged && !staged->downloaded.empty()) {
      log_.append("0 zygote: ", fmt::format("downloaded {}", fmt::join(staged->downloaded, ", ")));
      log_.flush();
    }
    return staged;
  });
}

void Job::on_staged(Result<StagedProgram> staged) {
  launching_ = Launching::off;
  staged_at_ = loop_.timer().now();
  if (ended_) return;
  if (!staged)
    return StartRetry::may_pass(staged.error()) ? try_later(staged.error()) : refuse_waiting(staged.error());
  program_ = std::move(*staged);
  if (!program_.warning.empty()) hooks_.output(*this, program_.warning, true);
  start_launcher();
}

kj::Duration Job::time_since_staging() const {
  bool may_be_pulling_image =
      launching_ == Launching::coming && describes_container(description_.environment);
  return launching_ == Launching::staging || may_be_pulling_image ? 0 * kj::SECONDS
                                                                  : loop_.timer().now() - staged_at_;
}

// The head moves the actors of these workers to other nodes.
void Job::refuse_waiting(const Error& why) {
  for (auto& worker : std::exchange(waiting_, {})) {
    worker->is_refused = true;
    worker->could_not_start(report_refusal(hooks_.parameters(*worker).node_name, why));
  }
}

Error Job::report_refusal(const std::string& node_name, const Error& why) {
  Error refusal = why;
  refusal.message = fmt::format("node {} cannot run {}: {}", node_name, description_.name, why.message);
  if (std::exchange(last_refusal_, refusal.message) != refusal.message)
    hooks_.output(*this, refusal.message, true);
  return refusal;
}

}  // namespace troupe
