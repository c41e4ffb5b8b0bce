#include "runtime/agent/tasks/task_environment.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "core/base/ids.h"
#include "core/os/process.h"
#include "core/os/torchrun.h"
#include "core/text/strings.h"
#include "runtime/agent/tasks/task_id.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::node_tasks {
namespace {

using Variables = std::map<std::string, std::string>;

void add_job_variables(wire::Task::Reader task, const NodeSettings& node, Variables& to) {
  auto spec = task.getSpec();
  TaskId id = TaskId::read(task.getKey());
  to[kTaskVariable] = id.name();
  to["TROUPE_JOB"] = std::to_string(id.job);
  to["TROUPE_ATTEMPT"] = std::to_string(id.attempt);
  to["TROUPE_NOTICE_MS"] = std::to_string(spec.getGraceMs());
  if (task.getGang() != 0) {
    Resources bundle = bundle_resources(spec);
    std::string places = std::to_string(spec.getNodes());
    for (const auto& [name, units] : bundle.all()) places += fmt::format(" {} {}", name, units);
    to["TROUPE_GANG"] = to_string(ActorId{task.getGang()});
    to["TROUPE_GANG_PLACES"] = places;
    if (auto level = spec.getTopology().getRequired(); level.size() > 0)
      to["TROUPE_GANG_TOPOLOGY"] = level.cStr();
  }
  if (task.getArrayIndex() >= 0) {
    to["TROUPE_ARRAY_JOB"] = std::to_string(task.getArrayJob());
    to["TROUPE_ARRAY_INDEX"] = std::to_string(task.getArrayIndex());
  }
  if (!node.head.empty()) {
    to["TROUPE_HEAD"] = node.head;
    to["TROUPE_TOKEN"] = node.token;
  }
  if (node.devices) to["CUDA_VISIBLE_DEVICES"] = *node.devices;
}

void add_launch_variables(wire::Task::Reader task, const NodeSettings& node, std::int64_t per_node,
                          Variables& to) {
  std::int64_t nodes = task.getSpec().getNodes();
  to["NODE_RANK"] = std::to_string(task.getKey().getRank());
  to["MASTER_ADDR"] = task.getMasterAddress().cStr();
  to["MASTER_PORT"] = std::to_string(node.master_port);
  if (task.getSpec().getLaunch() == wire::JobLaunch::GPU) {
    to["WORLD_SIZE"] = std::to_string(nodes * per_node);
    to["LOCAL_WORLD_SIZE"] = std::to_string(per_node);
    to["GROUP_RANK"] = to["NODE_RANK"];
    return;
  }
  to["NNODES"] = std::to_string(nodes);
  to["PET_NPROC_PER_NODE"] = std::to_string(per_node);
  for (const char* name : {"NNODES", "NODE_RANK", "MASTER_ADDR", "MASTER_PORT"})
    to[fmt::format("PET_{}", name)] = to[name];
}

// The client has set those that are known at submission.
void add_slurm_variables(wire::Task::Reader task, const NodeSettings& node,
                         const std::vector<std::string>& submitted, Variables& to) {
  for (const std::string& entry : submitted) {
    std::size_t equals = entry.find('=');
    if (entry.starts_with("SLURM_")) to[entry.substr(0, equals)] = entry.substr(equals + 1);
  }
  std::vector<std::string> names;
  for (auto name : task.getNodeNames()) names.emplace_back(name.cStr());
  to["SLURM_JOB_ID"] = to["SLURM_JOBID"] = std::to_string(task.getKey().getJob());
  to["SLURM_JOB_NODELIST"] = to["SLURM_NODELIST"] = slurm::compress_hostlist(names);
  to["SLURM_JOB_PARTITION"] = task.getSpec().getQueue().cStr();
  to["SLURMD_NODENAME"] = node.name;
  to["SLURM_NODEID"] = std::to_string(task.getKey().getRank());
  to["SLURM_LAUNCH_NODE_IPADDR"] = task.getMasterAddress().cStr();
  to["SLURM_PROCID"] = to["SLURM_LOCALID"] = to["SLURM_GTIDS"] = "0";
  // The commands of a real Slurm must not mistake this job for one of theirs with the same ID.
  to["SLURM_CONF"] = "/dev/null";
  if (task.getGpus().size() > 0) to["SLURM_JOB_GPUS"] = node.devices.value_or("");
  if (std::uint32_t attempt = task.getKey().getAttempt(); attempt > 1)
    to["SLURM_RESTART_COUNT"] = std::to_string(attempt - 1);
}

// The node's libraries come last, because they may include the GPU driver. An image has libraries of its own.
void add_machine_variables(const NodeSettings& node, bool has_image, std::vector<std::string>& submitted,
                           Variables& to) {
  for (const std::string& entry : node.machine) {
    std::string name = entry.substr(0, entry.find('='));
    std::string value = entry.substr(name.size() + 1);
    std::optional<std::string> given = find_variable(submitted, name);
    if (name == "PATH" || (name == "LD_LIBRARY_PATH" && has_image)) continue;
    if (!given || is_decided_by_node(name)) {
      to[name] = value;
    } else if (name == "LD_LIBRARY_PATH") {
      for (const std::string& directory : text::split(value, ':')) {
        if (!directory.empty() && std::ranges::count(text::split(*given, ':'), directory) == 0)
          *given += (given->empty() ? "" : ":") + directory;
      }
      replace_variable(submitted, name, *given);
    }
  }
}

}  // namespace

TaskEnvironment task_environment(wire::Task::Reader task, const NodeSettings& node) {
  auto spec = task.getSpec();
  Resources bundle = bundle_resources(spec);
  bool is_launched = spec.getLaunch() != wire::JobLaunch::ONCE && !spec.getIsSlurmScript();
  bool has_ranks = spec.getLaunch() == wire::JobLaunch::GPU;
  std::int64_t per_node = is_launched ? std::max<std::int64_t>(1, bundle.units("gpu") / Resources::kOne) : 1;

  TaskEnvironment out;
  for (auto entry : spec.getEnvironment()) out.shared.push_back(bytes_of(entry));
  erase_variable(out.shared, "TROUPE_PARENT");  // It is meant for the head.
  Variables own;
  add_job_variables(task, node, own);
  if (is_launched) add_launch_variables(task, node, per_node, own);
  if (spec.getIsSlurmScript()) add_slurm_variables(task, node, out.shared, own);
  // The client sets this variable for every array of an #SBATCH script, also with --image or --launch.
  if (task.getArrayIndex() >= 0 && find_variable(out.shared, "SLURM_ARRAY_TASK_COUNT")) {
    own["SLURM_ARRAY_JOB_ID"] = std::to_string(task.getArrayJob());
    own["SLURM_ARRAY_TASK_ID"] = std::to_string(task.getArrayIndex());
  }
  add_machine_variables(node, spec.getImage().size() > 0, out.shared, own);
  auto set_default = [&](const char* name, const std::string& value) {
    if (!find_variable(out.shared, name)) own.emplace(name, value);
  };
  // With --launch node, the launcher starts one process for each GPU, and they share the CPUs too.
  if (std::int64_t cpus = bundle.units("cpu") / Resources::kOne; cpus >= 1 && !spec.getIsSlurmScript())
    set_default("OMP_NUM_THREADS", std::to_string(std::max<std::int64_t>(1, cpus / per_node)));
  if (std::string timeout = torchrun_timeout(std::chrono::milliseconds(spec.getGraceMs())); !timeout.empty())
    set_default(kTorchrunTimeoutVariable, timeout);
  if (is_launched && !node.network_interface.empty()) {
    set_default("GLOO_SOCKET_IFNAME", node.network_interface);
    set_default("NCCL_SOCKET_IFNAME", "=" + node.network_interface);
  }

  std::string names = "TROUPE_JOB_VARIABLES";
  for (const auto& [name, value] : own) names += "," + name;
  if (has_ranks) {
    names += ",RANK,LOCAL_RANK";
    erase_variable(out.shared, "RANK");
    erase_variable(out.shared, "LOCAL_RANK");
    std::int64_t first = per_node * task.getKey().getRank();
    for (std::int64_t local = 0; local < per_node; ++local)
      out.processes.push_back({fmt::format("RANK={}", first + local), fmt::format("LOCAL_RANK={}", local)});
  } else {
    out.processes.emplace_back();
  }
  own["TROUPE_JOB_VARIABLES"] = names;
  for (const auto& [name, value] : own) replace_variable(out.shared, name, value);
  return out;
}

Resources bundle_resources(wire::JobSpec::Reader spec) {
  Resources bundle;
  for (auto amount : spec.getResources()) bundle.set_units(amount.getName().cStr(), amount.getUnits());
  return bundle;
}

}  // namespace troupe::node_tasks
