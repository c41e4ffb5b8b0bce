// The data of the dashboard's first page:
//
//   {"nodes": [{"name", "location", "state", "faults": [text], "cpus", "reserved_cpus",
//               "gpus": [{"jobs": [ID], "fault": text}]}],
//    "owners": {ID: {"name", "user"}},
//    "history": [[Unix seconds, GPUs, reserved GPUs, busy GPUs, CPUs, reserved CPUs]]}
#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/text/strings.h"
#include "gcs/control_store/program_text.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {
namespace {

constexpr Time kHistoryInterval = 30'000, kHistoryLength = Time{6} * 3'600'000;

using GpuHolders = std::map<std::pair<NodeId, std::int32_t>, std::set<JobId>>;

GpuHolders find_gpu_holders(const ControlStore& core) {
  GpuHolders holders;
  for (const auto& [id, gang] : core.gangs()) {
    for (const Part& part : *core.placement().bundles().parts(id)) {
      for (std::uint16_t gpu : part.gpus) holders[{part.node, gpu}].insert(gang.job);
    }
  }
  for (const auto& entry : core.actors()) {
    const ActorRecord& actor = entry.second;
    if (actor.bundle != kAnyBundle) continue;
    for (std::uint16_t gpu : actor.gpus) holders[{actor.node, gpu}].insert(actor.job);
  }
  return holders;
}

const char* state_of_node(const ControlStore& core, const NodeRecord& node) {
  if (node.phase == NodePhase::awaited) return "reconnecting";
  if (core.accepts_work(node)) return "ready";
  if (node.info.is_unchecked) return "checking";
  return node.health.faults().empty() ? "draining" : "out of service";
}

std::string name_of_job(const ControlStore& core, JobId id) {
  if (const BatchJob* job = core.batch().job(id)) return core.batch().spec(*job).name;
  const JobRecord* job = core.job(id);
  return job != nullptr ? program_name(job->info) : "";
}

double reserved_amount(const NodeSlots& slots, const std::string& resource) {
  return slots.total().amount(resource) - slots.free().amount(resource);
}

}  // namespace

Observer::Utilization Observer::utilization(Time now) const {
  Utilization sum{now};
  for (const auto& [id, seen] : nodes_) {
    const NodeSlots* slots = core_.placement().node(id);
    if (slots == nullptr) continue;
    sum.gpus += slots->total().amount("gpu");
    sum.reserved_gpus += reserved_amount(*slots, "gpu");
    sum.cpus += slots->total().amount("cpu");
    sum.reserved_cpus += reserved_amount(*slots, "cpu");
    for (const auto& entry : seen.busy_gpus) sum.busy_gpus += entry.second;
  }
  return sum;
}

void Observer::record_utilization(Time now) {
  if (!history_.empty() && now - history_.back().at < kHistoryInterval) return;
  history_.push_back(utilization(now));
  while (now - history_.front().at > kHistoryLength) history_.pop_front();
}

std::string Observer::overview(Time now) const {
  using nlohmann::json;
  const TopologyLevels& levels = core_.topology_levels();
  GpuHolders holders = find_gpu_holders(core_);
  json nodes = json::array();
  json owners = json::object();
  for (const auto& [id, node] : core_.nodes()) {
    const NodeSlots* slots = core_.placement().node(id);
    if (slots == nullptr) continue;
    json gpus = json::array();
    auto count = std::min<std::int64_t>(node.info.resources.units("gpu") / Resources::kOne, 1024);
    for (std::int32_t gpu = 0; gpu < count; ++gpu) {
      json jobs = json::array();
      for (JobId job : holders[{id, gpu}]) {
        jobs.push_back(job.value);
        if (!owners.contains(to_string(job)))
          owners[to_string(job)] = {{"name", name_of_job(core_, job)}, {"user", core_.user_of(job)}};
      }
      gpus.emplace_back(json::object())["jobs"] = std::move(jobs);
    }
    json faults = json::array();
    for (const NodeFault& fault : node.health.faults()) {
      faults.push_back(fault.describe(node.info.name));
      if (fault.gpu >= 0 && fault.gpu < count)
        gpus[static_cast<std::size_t>(fault.gpu)]["fault"] = fault.reason;
    }
    nodes.push_back({{"name", node.info.name},
                     {"location", location_of(node.info.resources, levels, levels.size())},
                     {"state", state_of_node(core_, node)},
                     {"faults", std::move(faults)},
                     {"cpus", slots->total().amount("cpu")},
                     {"reserved_cpus", reserved_amount(*slots, "cpu")},
                     {"gpus", std::move(gpus)}});
  }
  json history = json::array();
  auto add = [&](const Utilization& one) {
    history.push_back(
        {one.at / 1000, one.gpus, one.reserved_gpus, one.busy_gpus, one.cpus, one.reserved_cpus});
  };
  for (const Utilization& one : history_) add(one);
  add(utilization(now));
  json all = {{"nodes", std::move(nodes)}, {"owners", std::move(owners)}, {"history", std::move(history)}};
  return text::dump_json(all);
}

}  // namespace troupe::gcs
