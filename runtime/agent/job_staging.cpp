// The part of Job that provides its uploaded directory and its Python packages on this node.
#include <fmt/core.h>

#include <utility>

#include "core/os/process.h"
#include "runtime/agent/job.h"
#include "runtime/environment/description.h"
#include "runtime/worker/inherited_attributes.h"
#include "runtime/worker/library_path.h"

namespace troupe {
namespace {

constexpr auto kReportEnvironmentAfter = 5 * kj::SECONDS;

}  // namespace

void Job::prepare_environment() {
  // A shared service inherits nothing from the program that happened to start it.
  if (is_shared_service(description_.environment)) {
    for (const char* name : kDescriptionVariables) erase_variable(description_.environment, name);
  }
  // A node that runs in the job's container starts the workers directly.
  if (find_variable(description_.environment, kImageVariable) == environment_value(kImageVariable))
    erase_variable(description_.environment, kImageDirectoryVariable);
  if (description_.refusal || !describes_environment(description_.environment)) return prepare_program();
  launching_ = Launching::staging;
  if (!upload_scratch_)
    upload_scratch_ = std::make_shared<UploadScratch>(
        hooks_.scratch_directory, account(), description_.owner ? description_.owner->directory : "");
  StageRequest request;
  request.environment = environment();
  request.environment_scratch = upload_scratch_->path();
  if (cgroup_) request.cgroups = cgroup_->process_files();
  std::weak_ptr<int> alive = alive_;
  auto report_delay = loop_.timer().afterDelay(kReportEnvironmentAfter).then([this, alive] {
    if (!alive.expired())
      hooks_.output(*this, "this node is still preparing the program's directory and packages", true);
    return kj::Promise<Result<StagedProgram>>(kj::NEVER_DONE);
  });
  auto staging = hooks_.stage(std::move(request)).exclusiveJoin(kj::mv(report_delay));
  loop_.spawn("staging an environment",
              staging.then([this, alive, kept = upload_scratch_](const Result<StagedProgram>& staged) {
                if (!alive.expired()) on_environment_staged(staged);
              }));
}

// A failure is no refusal, because the head would then let the actors wait for the resources of other nodes,
// which the program's other actors may hold.
void Job::on_environment_staged(const Result<StagedProgram>& staged) {
  launching_ = Launching::off;
  staged_at_ = loop_.timer().now();
  if (ended_) return;
  if (staged) {
    Relocation relocation(description_.environment, staged->environment);
    description_.executable = relocation.apply(description_.executable);
    description_.directory = relocation.apply(description_.directory);
    description_.arguments = relocation.apply(description_.arguments);
    description_.environment = relocation.apply(description_.environment);
    relocations_.push_back(std::move(relocation));
    return prepare_program();
  }
  if (StartRetry::may_pass(staged.error()) && retry_.has_patience(loop_.timer().now()))
    return try_later(staged.error());
  retry_ = {};
  Error why(ErrorKind::actor_died,
            fmt::format("cannot run {}: {}", description_.name, staged.error().message));
  // The head drops an upload with its job, whereas it keeps the program of detached actors.
  bool is_upload_gone = staged.error().kind == ErrorKind::not_found && description_.driver_exited;
  if (!is_upload_gone || description_.manifest.files.empty()) return fail_waiting(why);
  hooks_.output(*this, staged.error().message + "; the detached actors run without it", true);
  prepare_program();
}

std::vector<std::string> Job::variables_of(const WorkerProcess& worker) const {
  std::vector<std::string> variables = worker.variables;
  for (const Relocation& relocation : relocations_) variables = relocation.apply(std::move(variables));
  if (find_variable(variables, "LD_LIBRARY_PATH")) prepend_library_path(variables, program_.library_path);
  return variables;
}

}  // namespace troupe
