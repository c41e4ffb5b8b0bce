#include "tools/troupe/slurm/node_listing.h"

#include <map>
#include <set>

#include "core/base/labels.h"
#include "core/cluster/wire.h"
#include "core/os/process.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr std::pair<const char*, const char*> kNodeStateNames[] = {
    {"down", "down"}, {"draining", "drng"},   {"drained", "drain"},
    {"mixed", "mix"}, {"allocated", "alloc"}, {"idle", "idle"}};

SlurmNode read_slurm_node(wire::NodeView::Reader view) {
  Resources total = read_resources(view.getTotal());
  Resources free = read_resources(view.getFree());
  auto all = [&](const char* name, double unit) {
    return static_cast<std::int64_t>(total.amount(name) / unit);
  };
  // A partly used CPU or GPU is not available to a Slurm script.
  auto used = [&](const char* name, double unit) {
    return view.getAlive() ? all(name, unit) - static_cast<std::int64_t>(free.amount(name) / unit) : 0;
  };
  constexpr double kMebibyte = 1 << 20;
  std::string address = view.getAddress().cStr();
  SlurmNode node{view.getName().cStr(),
                 address.substr(0, address.rfind(':')),
                 view.getReason().cStr(),
                 NodeState::idle,
                 all("cpu", 1),
                 used("cpu", 1),
                 all("gpu", 1),
                 used("gpu", 1),
                 all("memory", kMebibyte),
                 used("memory", kMebibyte)};
  bool is_busy = node.used_cpus > 0 || node.used_gpus > 0;
  if (is_busy) node.state = node.used_cpus == node.cpus ? NodeState::allocated : NodeState::mixed;
  if (view.getClosed()) node.state = is_busy ? NodeState::draining : NodeState::drained;
  if (!view.getAlive()) node.state = NodeState::down;
  for (const auto& [name, units] : total.all())
    if (is_label(name) && !is_name_label(name)) node.features += (node.features.empty() ? "" : ",") + name;
  return node;
}

// A node that has rejoined has several records, of which the living one counts.
std::vector<SlurmNode> read_slurm_nodes(HeadClient& client) {
  std::map<std::string, SlurmNode> by_name;
  auto response = client.wait(client.admin().nodesRequest().send());
  for (auto view : response.getNodes())
    if (view.getAlive() || !by_name.contains(view.getName().cStr()))
      by_name[view.getName().cStr()] = read_slurm_node(view);
  std::vector<SlurmNode> nodes;
  nodes.reserve(by_name.size());
  for (auto& [name, node] : by_name) nodes.push_back(std::move(node));
  return nodes;
}

SlurmCluster read_slurm_cluster(HeadClient& client) {
  SlurmCluster cluster{read_slurm_nodes(client), {}};
  auto response = client.wait(client.admin().queuesRequest().send());
  std::map<std::string, wire::Queue::Reader> queues;
  std::set<std::string> parents;
  for (auto view : response.getQueues()) {
    queues.emplace(view.getQueue().getName().cStr(), view.getQueue());
    parents.insert(view.getQueue().getParent().cStr());
  }
  const std::string preferred = environment_value("TROUPE_QUEUE", response.getDefaultQueue().cStr());
  for (auto view : response.getQueues()) {
    Partition partition{view.getQueue().getName().cStr()};
    if (parents.contains(partition.name)) continue;  // Only leaves take jobs.
    partition.is_default = partition.name == preferred;
    for (auto queue = queues.find(partition.name); queue != queues.end();
         queue = queues.find(queue->second.getParent().cStr())) {
      std::int64_t max_time = queue->second.getMaxTimeLimitMs();
      if (max_time > 0 && (partition.max_time == 0 || max_time < partition.max_time))
        partition.max_time = max_time;
      if (partition.default_time == 0) partition.default_time = queue->second.getDefaultTimeLimitMs();
    }
    std::set<std::string> usable;
    for (auto name : view.getNodes()) usable.insert(name.cStr());
    for (const SlurmNode& node : cluster.nodes)
      if (usable.contains(node.name)) partition.nodes.push_back(node);
    cluster.partitions.push_back(std::move(partition));
  }
  return cluster;
}

}  // namespace

std::string long_name(NodeState state) { return kNodeStateNames[static_cast<std::size_t>(state)].first; }
std::string short_name(NodeState state) { return kNodeStateNames[static_cast<std::size_t>(state)].second; }

SlurmCluster describe_cluster(jobs::JobSession& session) { return session.retry(read_slurm_cluster); }

std::string hostlist_of(const std::vector<SlurmNode>& nodes) {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const SlurmNode& node : nodes) names.push_back(node.name);
  return slurm::compress_hostlist(names);
}

}  // namespace troupe::tools::slurm_commands
