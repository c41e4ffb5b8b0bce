#include "runtime/agent/tasks/launch_plan.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/os/process.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/agent/tasks/task_id.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::node_tasks {
namespace {

// Returns why this attempt would go against a directive, or an empty string.
std::string check_directives(wire::Task::Reader task, const slurm::SubmittedScript& script) {
  auto required = slurm::expand_hostlist(script.required_nodes);
  if (!required || required->empty()) return "";
  for (auto name : task.getNodeNames()) {
    if (std::ranges::count(*required, name.cStr()) == 0)
      return fmt::format("was placed on node {}, which is not in its --nodelist; submit it again",
                         name.cStr());
  }
  return "";
}

void plan_slurm_script(wire::Task::Reader task, Launch& launch) {
  launch.slurm = slurm::take_submitted_script(launch.environment);
  if (!launch.slurm || launch.slurm->word >= launch.command.size()) {
    launch.slurm.reset();
    launch.refusal = "has no copy of its script that this node can read; upgrade the node";
    return;
  }
  launch.appends = launch.appends || launch.slurm->appends_output;
  launch.only_holds_node = task.getKey().getRank() > 0;
  if (!launch.only_holds_node) {
    launch.refusal = check_directives(task, *launch.slurm);
    return;
  }
  launch.output_file.clear();
  launch.error_file.clear();
}

}  // namespace

std::string output_file_name(std::string_view pattern, const OutputNameFields& fields) {
  if (pattern.empty() || pattern == "/dev/null") return std::string(pattern);
  std::string name;
  bool has_rank = false;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != '%' || i + 1 == pattern.size()) {
      name += pattern[i];
      continue;
    }
    std::size_t start = i++;
    bool is_padded = pattern[i] >= '0' && pattern[i] <= '9' && i + 1 < pattern.size();
    int width = is_padded ? pattern[i++] - '0' : 0;
    auto append = [&](auto number) { name += fmt::format("{:0{}}", number, width); };
    switch (pattern[i]) {
      case 'j':
        append(fields.job);
        break;
      case 'A':
        append(fields.array_index >= 0 ? fields.array_job : fields.job);
        break;
      case 'a':
        append(std::max<std::int64_t>(fields.array_index, 0));
        break;
      case 'n':
        append(fields.node_rank);
        has_rank = true;
        break;
      case 'N':
        name += fields.node_name;
        has_rank = true;
        break;
      case '%':
        name += '%';
        break;
      default:
        name += pattern.substr(start, i + 1 - start);
    }
  }
  return has_rank || fields.node_rank == 0 ? name : fmt::format("{}.{}", name, fields.node_rank);
}

Launch plan_task(wire::Task::Reader task, const NodeSettings& node, const std::string& directory) {
  auto spec = task.getSpec();
  auto key = task.getKey();
  Launch launch{.directory = directory, .node_name = node.name, .head = node.head, .token = node.token};
  for (auto argument : spec.getCommand()) launch.command.push_back(bytes_of(argument));
  TaskEnvironment environment = task_environment(task, node);
  launch.environment = std::move(environment.shared);
  launch.processes = std::move(environment.processes);
  if (spec.getLaunch() == wire::JobLaunch::GPU)
    launch.first_rank = std::ssize(launch.processes) * key.getRank();
  launch.keeps_last_lines = spec.getLaunch() != wire::JobLaunch::ONCE;
  launch.workdir = bytes_of(spec.getWorkdir());
  launch.tree = spec.getTree().cStr();
  OutputNameFields fields{key.getJob(), task.getArrayJob(), task.getArrayIndex(), key.getRank(), node.name};
  launch.output_file = output_file_name(bytes_of(spec.getOutput()), fields);
  launch.error_file = output_file_name(bytes_of(spec.getError()), fields);
  launch.appends = task.getAppendsOutput();
  launch.grace_ms = spec.getGraceMs();
  launch.time_limit_ms = spec.getTimeLimitMs();
  launch.agent_timeout_ms = task.getAgentTimeoutMs();
  launch.memory_limit = bundle_resources(spec).units("memory") / Resources::kOne;
  launch.is_interactive = spec.getInteractive();
  launch.tree_parent = directory;
  launch.has_gpus = task.getGpus().size() > 0;
  launch.requirements = bytes_of(spec.getRequirements());
  launch.image = bytes_of(spec.getImage());
  if (spec.getIsSlurmScript()) plan_slurm_script(task, launch);
  TaskId id = TaskId::read(key);
  launch.temporary_directory = id.temporary_directory();
  if (!node.owner) return launch;
  launch.owner_directory = node.owner->directory;
  launch.tree_parent = fmt::format("{}/{}{}", node.owner->directory, kUserTaskPrefix, id.name());
  launch.account = node.owner->account;
  if (launch.account) launch.cgroup = id.cgroup();
  launch.cpu_units = bundle_resources(spec).units("cpu");
  launch.denied_devices = node.denied_devices;
  return launch;
}

Launch plan_attached_command(wire::Task::Reader task, wire::ExecRequest::Reader request,
                             const NodeSettings& node, const std::string& directory) {
  Launch launch = plan_task(task, node, directory);
  launch.is_attached = true;
  launch.has_terminal = request.getTerminal();
  launch.processes.resize(1);
  launch.command.clear();
  for (auto argument : request.getCommand()) launch.command.push_back(bytes_of(argument));
  if (launch.command.empty())
    launch.command = {find_variable(launch.environment, "SHELL").value_or("/bin/sh")};
  if (request.getTerm().size() > 0) replace_variable(launch.environment, "TERM", request.getTerm().cStr());
  return launch;
}

}  // namespace troupe::node_tasks
