// Defines and runs workflows, whose steps are jobs that depend on each other's files. Link troupe::workflow.
// docs/reference/workflow-file.md describes each setting.
//
// A workflow is identified by its file, beside which its state is stored. The functions need no Runtime.
// The controller of a workflow is a job that runs the `troupe` command, which must therefore be beside the
// program or in PATH.
//
// Thread: any; the functions block. Errors: InvalidArgument for an invalid definition, NotFound for a missing
// file or command, Failure for errors of the system, and otherwise WorkflowFailed.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "troupe/errors.h"

namespace troupe::workflow {

// Unset members have the defaults of a job.
struct JobSettings {
  std::optional<double> cpus = {}, gpus = {};
  std::string memory = {};  // A size with its unit, such as "4GiB".
  std::map<std::string, double> resources = {};
  std::optional<std::uint32_t> nodes = {};
  std::string launch = {}, node = {};
  std::map<std::string, std::string> labels = {};
  std::string queue = {};
  std::optional<std::int32_t> priority = {};
  std::optional<std::uint32_t> retries = {};
  std::optional<std::chrono::seconds> estimate = {}, time_limit = {}, grace_period = {};
  bool preemptible = false;
};

// Relative paths start at the directory of the workflow file, where the command also runs.
struct JobStep {
  std::string name = {};
  // Set exactly one of these two: a program with its arguments, or a command for the shell. The files that
  // they name count as inputs.
  std::vector<std::string> command = {};
  std::string shell = {};
  std::vector<std::string> inputs = {}, outputs = {}, after = {};
  std::map<std::string, std::string> env = {};
  JobSettings job = {};
};

// The steps after a gate run only if its condition holds.
struct GateStep {
  std::string name = {};
  std::string file = {};       // It contains a JSON object.
  std::string condition = {};  // For example, "val_loss < base_val_loss".
  std::vector<std::string> after = {};
};

// The order of the steps does not matter.
struct Definition {
  std::vector<JobStep> steps = {};
  std::vector<GateStep> gates = {};
  std::map<std::string, std::string> env = {};  // This and the queue are defaults for all steps.
  std::string queue = {};
};

// The keys of a step beyond those of JobStep and GateStep. A gate accepts only the first three.
struct StepExtras {
  // Set at most one of these: the items, of which "$NAME" inserts a parameter, a pattern of files, or a file
  // that lists the items. The step then runs once for each $item.
  std::optional<std::vector<std::string>> foreach = {};
  std::string foreach_files = {}, foreach_from = {};
  std::vector<std::string> resume = {};  // The outputs from which it continues after a failure.
  std::optional<bool> restore = {};
};

// The keys of a workflow beyond those of Definition.
struct Extras {
  std::map<std::string, std::string> parameters = {};  // These two have the defaults.
  std::map<std::string, std::vector<std::string>> list_parameters = {};
  std::map<std::string, StepExtras> steps = {};  // By the name of the step or gate.
  std::vector<std::string> untracked = {};
  std::optional<std::uint32_t> keep_versions = {};
  std::string keep_size = {};  // A size with its unit.
};

inline constexpr const char* kAllSteps = "*";

// What a run does differently from the file. The name of a step with `foreach` stands for all its items.
struct Request {
  std::map<std::string, std::string> parameters = {};  // As with --set, a list is written as "1,2,3".
  std::vector<std::string> targets = {};  // Unless it is empty, only these steps and what they need count.
  std::vector<std::string> force = {};    // These steps, or kAllSteps, run even if they are up to date.
  std::vector<std::string> adopt =
      {};  // The present outputs of these steps, or kAllSteps, become their result.
};

// A gate whose condition is false is `closed`. A step is `skipped` if a step that it needs has not succeeded.
enum class StepState : std::uint8_t { pending, running, succeeded, failed, closed, skipped };
const char* name_of(StepState state);

struct StepReport {
  std::string name;
  StepState state = StepState::pending;
  std::optional<std::uint64_t> job = {};  // In the result of run(), it is empty if the step was up to date.
  std::string note = {};                  // The reason for the state.
  std::string log = {};                   // The path of the step's output, if it has started.
};

// A step has failed. If `steps` is empty, the workflow has not finished, or the request has
// failed, such as for an invalid job setting or an unreachable head.
struct WorkflowFailed : Failure {
  explicit WorkflowFailed(const Error& error, std::vector<StepReport> reports = {})
      : Failure(error), steps(std::move(reports)) {}
  const char* what() const noexcept override { return error().message.c_str(); }

  std::vector<StepReport> steps;
};

struct Options {
  // The address of the head. The default is TROUPE_HEAD, which a Runtime sets when it starts its own cluster,
  // and then the cluster that runs on this machine.
  std::string head = {};
};

// Writes the workflow file, which `troupe workflow` also accepts, and creates its directory. It throws
// AlreadyExists instead of replacing a file that save() has not written.
void save(const Definition& definition, const std::string& file, const Extras& extras = {});

// Runs the steps that are not up to date, prints the progress, and waits until the workflow has finished. It
// returns all steps in the order of their dependencies, or throws WorkflowFailed if any has failed. Without a
// cluster, it starts a temporary one. On a running cluster, the workflow outlives the program.
std::vector<StepReport> run(const std::string& file, const Options& options = {},
                            const Request& request = {});
// Starts the workflow on a running cluster, and returns at once. A later run() waits for it if it is still
// running, and otherwise retries its failed steps. To start nothing, poll status().
void submit(const std::string& file, const Options& options = {}, const Request& request = {});
// Compares each step with its current inputs, so a step that would run again is pending. It uses the
// parameters and targets of the request.
std::vector<StepReport> status(const std::string& file, const Options& options = {},
                               const Request& request = {});
// Stops the workflow and its jobs, and waits until they have ended. It cannot reach the temporary cluster of
// a run().
void stop(const std::string& file, const Options& options = {});

}  // namespace troupe::workflow
