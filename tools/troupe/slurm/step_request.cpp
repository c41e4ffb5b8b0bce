#include "tools/troupe/slurm/step_request.h"

#include <fmt/core.h>

#include "actors/jobs/errors.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::tools {
namespace {

using jobs::GivenOption;
using enum jobs::SlurmOption::Value;
using enum jobs::SlurmOption::Support;

constexpr jobs::SlurmOption kSrunOptions[] = {
    {"--chdir", 'D'},
    {"--cpu-bind"},
    {"--cpu_bind"},
    {"--cpus-per-task", 'c'},
    {"--distribution", 'm'},
    {"--error", 'e'},
    {"--exact", 0, none},
    {"--exclude", 'x'},
    {"--exclusive", 0, none},
    {"--export"},
    {"--gpu-bind"},
    {"--gpus", 'G'},
    {"--gpus-per-node"},
    {"--gpus-per-task"},
    {"--gres"},
    {"--input", 'i'},
    {"--job-name", 'J'},
    {"--jobid"},
    {"--kill-on-bad-exit", 'K', optional},
    {"--label", 'l', none},
    {"--mpi"},
    {"--nodelist", 'w'},
    {"--nodes", 'N'},
    {"--ntasks", 'n'},
    {"--ntasks-per-node"},
    {"--open-mode"},
    {"--output", 'o'},
    {"--overcommit", 'O', none},
    {"--overlap", 0, none},
    {"--quiet", 'Q', none},
    {"--relative", 'r'},
    {"--tasks-per-node"},
    {"--unbuffered", 'u', none},
    {"--wait", 'W'},
    {"--account", 'A', required, noted, "the step is part of the job"},
    {"--cpus-per-gpu", 0, required, noted, "the step can use all CPUs of the job"},
    {"--gres-flags", 0, required, noted, "Troupe does not bind CPUs to GPUs"},
    {"--mem-per-gpu", 0, required, noted, "only the job's memory limit applies"},
    {"--threads-per-core", 0, required, noted, "Troupe counts each hardware thread as a CPU"},
    {"--hint", 0, required, noted, "Troupe counts each hardware thread as a CPU"},
    {"--mem", 0, required, noted, "only the job's memory limit applies"},
    {"--mem-per-cpu", 0, required, noted, "only the job's memory limit applies"},
    {"--partition", 'p', required, noted, "the step is part of the job"},
    {"--verbose", 'v', none, noted, "Troupe's srun has no further messages"},
    {"--multi-prog", 0, none, refused, "choose the program by SLURM_PROCID"},
    {"--pty", 0, none, refused, "use `troupe job exec --tty`"},
    {"--time", 't', required, refused, "run the command with `timeout`"},
};

std::vector<std::string> step_node_names(const GivenOption& option) {
  auto names = slurm::expand_hostlist(option.value);
  if (!names) option.refuse("node names such as a,b or n[01-04]");
  return *names;
}

void read_step_size(const GivenOption& option, StepRequest& to) {
  if (option.is("--ntasks")) to.tasks = option.count();
  if (option.is("--nodes")) to.nodes = option.count();
  if (option.is("--ntasks-per-node") || option.is("--tasks-per-node")) to.tasks_per_node = option.count();
  if (option.is("--relative")) to.first_node = option.count(0);
  if (option.is("--cpus-per-task")) to.cpus_per_task = option.count();
  if (option.is("--nodelist")) to.required_nodes = step_node_names(option);
  if (option.is("--exclude")) to.excluded_nodes = step_node_names(option);
  if (option.is("--distribution")) to.is_cyclic = jobs::is_cyclic_distribution(option);
  if (option.is("--exact") || option.is("--exclusive") || option.is("--cpus-per-task")) to.is_exact = true;
  if (option.is("--overlap")) to.overlaps = true;
  if (option.is("--overcommit")) to.overcommits = true;
  if (!option.is("--cpu-bind") && !option.is("--cpu_bind")) return;
  for (const std::string& type : text::split(option.value, ',')) {
    if (!text::is_one_of(type, {"none", "no", "cores", "threads", "quiet", "q", "verbose", "v"}))
      option.refuse("none, cores or threads");
    if (type.starts_with("no")) to.binds_cpus = false;
  }
}

void read_step_gpus(const GivenOption& option, StepRequest& to) {
  if (option.is("--gpus") || option.is("--gpus-per-node") || option.is("--gres")) to.gpus_per_task = 0;
  if (option.is("--gpus-per-task")) to.gpus_per_task = jobs::parse_gpu_count(option).count;
  if (option.is("--gpus-per-node")) to.gpus_per_node = jobs::parse_gpu_count(option).count;
  if (option.is("--gpus")) {
    to.gpus = jobs::parse_gpu_count(option).count;
    to.gpus_per_node = 0;
  }
  if (option.is("--gpu-bind")) {
    to.binds_gpus = option.value != "none";
    if (to.binds_gpus)
      to.notes.emplace_back("--gpu-bind has no effect; --gpus-per-task gives each task its own GPUs");
  }
  if (!option.is("--gres")) return;
  to.gpus_per_node = 0;
  for (const jobs::GenericResource& resource : jobs::parse_generic_resources(option)) {
    if (resource.name != "gpu") option.refuse("GPUs or none");
    to.gpus_per_node = resource.amount.count;
  }
}

void read_step_behavior(const GivenOption& option, StepRequest& to) {
  if (option.is("--job-name")) to.name = option.value;
  if (option.is("--chdir")) to.directory = option.value;
  if (option.is("--export")) to.exported = jobs::parse_export(option);
  if (option.is("--output")) to.output = option.value;
  if (option.is("--error")) to.error = option.value;
  if (option.is("--label")) to.has_labels = true;
  if (option.is("--unbuffered")) to.is_unbuffered = true;
  if (option.is("--quiet")) to.is_quiet = true;
  if (option.is("--kill-on-bad-exit")) to.kills_on_bad_exit = option.value.empty() || option.count(0) > 0;
  if (option.is("--wait")) to.wait_seconds = option.count(0);
  if (option.is("--mpi") && option.value != "none") option.refuse("none, because Troupe has no PMI server");
  if (option.is("--open-mode")) {
    if (!text::is_one_of(option.value, {"append", "truncate"})) option.refuse("append or truncate");
    to.appends = option.value == "append";
  }
  if (!option.is("--input")) return;
  to.has_input = !text::is_one_of(option.value, {"none", "/dev/null"});
  if (text::is_digits(option.value))
    to.input_task = option.count(0);
  else if (to.has_input && option.value != "all")
    option.refuse("all, none or the number of a task");
}

// Returns the options that variables stand for.
std::vector<GivenOption> step_defaults(const std::vector<std::string>& environment) {
  constexpr std::pair<const char*, std::string_view> kVariables[] = {
      {"SLURM_NTASKS", "--ntasks"},
      {"SLURM_GPUS_PER_TASK", "--gpus-per-task"},
      {"SRUN_CPUS_PER_TASK", "--cpus-per-task"},
      {"SLURM_DISTRIBUTION", "--distribution"},
      {"SLURM_CPU_BIND", "--cpu-bind"},
      {"SLURM_EXPORT_ENV", "--export"},
      {"SLURM_KILL_BAD_EXIT", "--kill-on-bad-exit"},
      {"SLURM_MPI_TYPE", "--mpi"},
      {"SLURM_EXACT", "--exact"},
      {"SLURM_OVERLAP", "--overlap"},
      {"SLURM_STEP_ID", "--overlap"}};  // The step that has started this one holds the resources.
  std::vector<GivenOption> options;
  for (auto [variable, name] : kVariables) {
    if (auto value = find_variable(environment, variable); value && !value->empty())
      options.push_back({name, *value});
  }
  return options;
}

std::uint32_t count_in(const std::vector<std::string>& environment, const char* name) {
  std::string value = find_variable(environment, name).value_or("");
  return value.empty() ? 0 : GivenOption{name, value}.count(0);
}

}  // namespace

std::span<const jobs::SlurmOption> step_options() { return kSrunOptions; }

Allocation read_allocation(const std::vector<std::string>& environment) {
  Allocation allocation{
      checked(slurm::expand_hostlist(find_variable(environment, "SLURM_JOB_NODELIST").value_or(""))),
      checked(slurm::expand_counts(find_variable(environment, "SLURM_JOB_CPUS_PER_NODE").value_or(""))),
      count_in(environment, "SLURM_GPUS_ON_NODE")};
  if (allocation.nodes.empty() || allocation.nodes.size() != allocation.cpus.size())
    throw_invalid(
        "SLURM_JOB_NODELIST and SLURM_JOB_CPUS_PER_NODE must keep the values that the job has started with");
  return allocation;
}

StepRequest read_step_request(const std::vector<std::string>& words,
                              const std::vector<std::string>& environment) {
  jobs::SlurmArguments arguments = jobs::parse_slurm_options(words, kSrunOptions);
  if (arguments.rest.empty()) throw_invalid("expected a command after the options, got nothing");
  StepRequest request;
  request.command = std::move(arguments.rest);
  request.notes = std::move(arguments.notes);
  request.job_cpus_per_task = count_in(environment, "SLURM_CPUS_PER_TASK");
  std::vector<GivenOption> options = step_defaults(environment);
  options.insert(options.end(), arguments.options.begin(), arguments.options.end());
  for (const GivenOption& option : options) {
    if (option.is("--jobid") && option.value != find_variable(environment, "TROUPE_JOB"))
      option.refuse("the ID of this job");
    read_step_size(option, request);
    read_step_gpus(option, request);
    read_step_behavior(option, request);
  }
  // An explicit --gpus-per-task applies wherever it stands.
  for (const GivenOption& option : arguments.options)
    if (option.is("--gpus-per-task")) read_step_gpus(option, request);
  return request;
}

}  // namespace troupe::tools
