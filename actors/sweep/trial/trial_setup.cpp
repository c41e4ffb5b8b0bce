#include "actors/sweep/trial/trial_setup.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/command_line.h"
#include "actors/sweep/trial/python_hooks.h"
#include "actors/sweep/trial/trial_observer.h"
#include "core/os/torchrun.h"
#include "runtime/environment/description.h"

namespace troupe::sweep {
namespace {

// torchrun reads each of its options from a variable with the prefix PET_.
void add_rendezvous(const Plan& plan, const Rendezvous& rendezvous, std::vector<std::string>& environment) {
  auto add = [&](const std::string& name, const std::string& value) {
    environment.push_back(name + "=" + value);
    environment.push_back("PET_" + name + "=" + value);
  };
  environment.push_back("TROUPE_PORT=" + std::to_string(rendezvous.port));
  add("MASTER_PORT", std::to_string(rendezvous.port));
  if (plan.needs.nodes == 1) return;
  add("MASTER_ADDR", rendezvous.address);
  add("NNODES", std::to_string(plan.needs.nodes));
  add("NODE_RANK", std::to_string(rendezvous.node_rank));
}

}  // namespace

ProgramOptions TrialSetup::prepare(const Plan& plan, const std::string& directory, const Assignment& trial,
                                   const Rendezvous& rendezvous) {
  namespace fs = std::filesystem;
  std::string own = trial_directory_of(directory, trial.trial);
  std::string suffix = rendezvous.node_rank == 0 ? "" : "." + std::to_string(rendezvous.node_rank);
  MacroValues values{plan.parameters(trial.trial, trial.at), own + "/parameters" + suffix + ".json",
                     std::to_string(trial.trial), own + "/files", std::to_string(rendezvous.port)};
  std::string json = to_json(values.parameters);
  std::string wandb_json = plan.space.wandb_json(values.parameters);
  std::string json_file = values.json_file;
  write_file(json_file, json + "\n");
  if (wandb_json != json) {
    values.json_file = own + "/wandb_parameters" + suffix + ".json";
    write_file(values.json_file, wandb_json + "\n");
  }
  if (python_path_.empty()) {
    const char* inherited = std::getenv("PYTHONPATH");
    python_path_ = install_python_hooks(directory);
    if (inherited != nullptr && *inherited != '\0') python_path_ += std::string(":") + inherited;
  }
  ProgramOptions out;
  out.command = command_line(plan, values);
  // A program in the working directory is found although that directory is not in PATH.
  std::string& first = out.command.at(0);
  if (first.find('/') == first.npos && fs::is_regular_file(plan.directory + "/" + first))
    first = "./" + first;
  out.folder = plan.directory;
  out.grace = plan.grace_period;
  out.environment = {
      "TROUPE_TRIAL=" + values.trial,
      "TROUPE_TRIAL_DIR=" + values.trial_directory,
      "TROUPE_TRIAL_CPUS=" + show_number(plan.needs.cpus),
      "TROUPE_TRIAL_GPUS=" + show_number(plan.needs.gpus),
      "TROUPE_RESULTS_PATH=" + (rendezvous.node_rank == 0 ? own + "/results.jsonl" : "/dev/null"),
      "TROUPE_PARAMETERS=" + json,
      "TROUPE_PARAMETERS_PATH=" + json_file,
      "TROUPE_UNTIL=" + std::to_string(trial.until),
      "TROUPE_METRIC=" + plan.metric.name,
      "TROUPE_SWEEP_NAME=" + (plan.name.empty() ? fs::path(directory).filename().string() : plan.name),
      std::string("TROUPE_WANDB=") + (plan.answers_wandb ? "offline" : "own"),
      "TROUPE_WANDB_CONFIG=" + wandb_json,
      "WANDB_SWEEP_TRIAL=" + values.trial,  // A script that clears W&B's variables leaves the sweep's run.
      "PYTHONPATH=" + python_path_,
      "PYTHONUNBUFFERED=1"};
  if (std::string timeout = torchrun_timeout(out.grace);
      !timeout.empty() && std::getenv(kTorchrunTimeoutVariable) == nullptr)
    out.environment.push_back(kTorchrunTimeoutVariable + ("=" + timeout));
  if (!plan.copied_tree.empty()) {  // The trial's actors need the copy too.
    out.environment.push_back(kUploadVariable + ("=" + plan.copied_tree));
    out.environment.push_back(kUploadPathVariable + ("=" + fs::weakly_canonical(plan.directory).string()));
  }
  constexpr std::size_t kMaxVariableSize = 130'000;  // Linux starts no program with a longer one.
  if (std::string arguments = describe_arguments(values.parameters);
      plan.version >= 4 && arguments.size() < kMaxVariableSize)
    out.environment.push_back("TROUPE_ARGUMENTS=" + arguments);
  add_rendezvous(plan, rendezvous, out.environment);
  observe_program(plan, directory, trial.trial, rendezvous.node_rank, out);
  return out;
}

}  // namespace troupe::sweep
