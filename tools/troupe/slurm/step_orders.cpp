#include "tools/troupe/slurm/step_orders.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <filesystem>

#include "core/os/process.h"
#include "runtime/slurm/hostlist.h"
#include "tools/troupe/slurm/step_frames.h"

namespace troupe::tools {
namespace {

std::string number_list(const std::vector<std::uint32_t>& numbers) {
  return fmt::to_string(fmt::join(numbers, ","));
}

std::vector<std::string> exported_environment(const jobs::ExportedVariables& exported) {
  std::vector<std::string> environment = overlay_environment({}, {});
  if (!exported.has_all) {
    std::erase_if(environment, [](const std::string& entry) {
      return !entry.starts_with("SLURM") && !entry.starts_with("TROUPE_");
    });
  }
  for (const std::string& entry : exported.entries) {
    std::size_t equals = entry.find('=');
    replace_variable(environment, entry.substr(0, equals), entry.substr(equals + 1));
  }
  return environment;
}

std::vector<std::string> node_environment(const Allocation& allocation, const StepRequest& request,
                                          const StepReservation& step, std::size_t index) {
  std::vector<std::string> environment = exported_environment(request.exported);
  auto set = [&](std::initializer_list<const char*> names, const auto& value) {
    for (const char* name : names) replace_variable(environment, name, fmt::format("{}", value));
  };
  std::vector<std::string> names;
  std::vector<std::uint32_t> counts;
  for (const StepNode& node : step.plan) {
    names.push_back(allocation.nodes[node.rank]);
    counts.push_back(static_cast<std::uint32_t>(node.tasks.size()));
  }
  const StepNode& node = step.plan[index];
  std::vector<std::uint32_t> ids;
  ids.reserve(node.tasks.size());
  for (const StepTask& task : node.tasks) ids.push_back(task.id);
  set({"SLURM_STEP_ID", "SLURM_STEPID"}, step.step);
  set({"SLURM_STEP_NODELIST"}, slurm::compress_hostlist(names));
  set({"SLURM_STEP_NUM_NODES", "SLURM_NNODES"}, names.size());
  set({"SLURM_STEP_NUM_TASKS", "SLURM_NTASKS", "SLURM_NPROCS"}, request.tasks);
  set({"SLURM_STEP_TASKS_PER_NODE", "SLURM_TASKS_PER_NODE"}, slurm::compress_counts(counts));
  set({"SLURMD_NODENAME"}, names[index]);
  set({"SLURM_NODEID"}, index);
  set({"SLURM_GTIDS"}, number_list(ids));
  set({"SLURM_CPUS_ON_NODE"}, node.slots.cpus.size());
  if (allocation.gpus > 0) set({"SLURM_GPUS_ON_NODE"}, node.slots.gpus.size());
  if (request.is_exact && (request.cpus_per_task > 1 || request.job_cpus_per_task > 0))
    set({"SLURM_CPUS_PER_TASK"}, request.cpus_per_task);
  if (!request.name.empty()) set({"SLURM_JOB_NAME"}, request.name);
  return environment;
}

}  // namespace

std::string step_orders(const Allocation& allocation, const StepRequest& request, const StepReservation& step,
                        std::size_t index) {
  const StepNode& node = step.plan[index];
  std::vector<std::string> command = {
      std::filesystem::absolute(request.directory.empty() ? "." : request.directory)};
  command.insert(command.end(), request.command.begin(), request.command.end());
  std::string orders = encode_frame(
      {FrameType::environment, 0, encode_list(node_environment(allocation, request, step, index))});
  orders +=
      encode_frame({FrameType::command, static_cast<std::uint32_t>(node.tasks.size()), encode_list(command)});
  for (std::size_t local = 0; local < node.tasks.size(); ++local) {
    const StepTask& task = node.tasks[local];
    orders += encode_frame(
        {FrameType::task, task.id,
         encode_list({number_list(task.slots.cpus), number_list(task.slots.gpus),
                      fmt::format("SLURM_PROCID={}", task.id), fmt::format("SLURM_LOCALID={}", local)})});
  }
  return orders;
}

}  // namespace troupe::tools
