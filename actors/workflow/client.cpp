// The functions of <troupe/workflow.h> that control a workflow.
#include <fmt/core.h>

#include "actors/workflow/control.h"
#include "actors/workflow/dependencies.h"
#include "runtime/process/own_cluster.h"

namespace troupe::workflow {
namespace {

HeadAddress head_of(const Options& options) {
  return options.head.empty() ? std::nullopt : HeadAddress(options.head);
}

// Errors in the definition keep their types, and all later ones become WorkflowFailed.
template <class Work>
auto with_workflow_errors(const Work& work) {
  try {
    return work();
  } catch (const Failure& failure) {
    throw WorkflowFailed(failure.error());
  } catch (const std::filesystem::filesystem_error& error) {
    throw WorkflowFailed(system_error(error.code().value(), "cannot use " + error.path1().string()));
  }
}

WorkflowFile read_checked_file(const std::string& path, const Request& request) {
  load_workflow(read_definition(path), path, request);
  return with_workflow_errors([&] { return read_workflow_file(path, request); });
}

// The controller is a job that runs the `troupe` command.
std::string controller_program() {
  if (std::optional<std::string> program = find_troupe_command()) return std::filesystem::absolute(*program);
  throw_failure(ErrorKind::not_found,
                "workflows require the `troupe` command, which is neither beside this program nor in PATH");
}

void print_progress(bool /*is_error*/, std::string_view bytes) {
  std::fwrite(bytes.data(), 1, bytes.size(), stdout);
  std::fflush(stdout);
}

void check_steps(const std::vector<StepReport>& steps) {
  std::string message;
  for (const StepReport& step : steps) {
    if (step.state == StepState::failed)
      message +=
          fmt::format("{}the step {} has failed: {}", message.empty() ? "" : "\n", step.name, step.note);
  }
  if (!message.empty()) throw WorkflowFailed(Error(ErrorKind::actor_error, message), steps);
}

}  // namespace

std::vector<StepReport> run(const std::string& file, const Options& options, const Request& request) {
  WorkflowFile definition = read_checked_file(file, request);
  std::string program = controller_program();
  std::vector<StepReport> steps = with_workflow_errors([&] {
    std::unique_ptr<OwnCluster> cluster;
    if (needs_temporary_cluster(definition, head_of(options), false)) cluster = checked(OwnCluster::launch());
    jobs::JobSession session =
        cluster ? jobs::JobSession(cluster->location()) : jobs::JobSession(head_of(options));
    return run_to_end(session, definition, program, print_progress);
  });
  check_steps(steps);
  return steps;
}

void submit(const std::string& file, const Options& options, const Request& request) {
  WorkflowFile definition = read_checked_file(file, request);
  std::string program = controller_program();
  with_workflow_errors([&] {
    needs_temporary_cluster(definition, head_of(options), true);  // It throws instead of returning true.
    jobs::JobSession session(head_of(options));
    start_workflow(session, definition, program, true);
  });
}

std::vector<StepReport> status(const std::string& file, const Options& options, const Request& request) {
  WorkflowFile definition = read_checked_file(file, request);
  return with_workflow_errors([&] { return inspect_workflow(definition, head_of(options)).steps; });
}

void stop(const std::string& file, const Options& options) {
  read_definition(file);  // A missing file is NotFound.
  with_workflow_errors([&] { stop_workflow(file, head_of(options)); });
}

}  // namespace troupe::workflow
