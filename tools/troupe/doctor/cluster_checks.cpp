#include "tools/troupe/doctor/cluster_checks.h"

#include <fmt/format.h>
#include <troupe/nodes.h>
#include <troupe/troupe.h>

#include <cstdlib>
#include <fstream>

#include "core/config/host_id.h"
#include "core/os/account.h"
#include "core/os/network_interface.h"
#include "runtime/process/process.h"
#include "tools/troupe/command.h"
#include "tools/troupe/doctor/bandwidth.h"
#include "tools/troupe/doctor/network_checks.h"
#include "tools/troupe/doctor/reachability.h"

namespace troupe::tools {

class NodeExaminer {
 public:
  MachineInfo info(int agent_pid) {
    // This actor reserves no GPU, so that it can run on a busy node. It inspects the node's assigned GPUs.
    const std::string assignment = "CUDA_VISIBLE_DEVICES=";
    ::unsetenv("CUDA_VISIBLE_DEVICES");
    std::ifstream environment("/proc/" + std::to_string(agent_pid) + "/environ");
    for (std::string entry; std::getline(environment, entry, '\0');) {
      if (entry.starts_with(assignment))
        ::setenv("CUDA_VISIBLE_DEVICES", entry.c_str() + assignment.size(), 1);
    }
    MachineInfo info = gather_machine_info();
    info.node_host = Process::get().tcp_host();
    info.node_interface = interface_of_host(info.node_host);
    info.machine_id = host_id();
    return info;
  }
  std::vector<std::string> account_problems(int agent_pid,
                                            const std::map<std::string, std::string>& accounts) {
    // An agent that does not run as root ignores the accounts.
    std::ifstream status("/proc/" + std::to_string(agent_pid) + "/status");
    for (std::string line; std::getline(status, line);) {
      if (line.starts_with("Uid:") && !line.starts_with("Uid:\t0\t")) return {};
    }
    std::vector<std::string> problems;
    for (const auto& [user, name] : accounts) {
      if (auto account = find_account(name); !account)
        problems.push_back(fmt::format("the jobs of {} cannot start: {}", user, account.error().message));
    }
    return problems;
  }
  // Groups and links between actors use ephemeral ports too.
  int listen() { return listen_on_any_port(Process::get().tcp_host(), listener_); }
  std::vector<std::string> connect(const std::vector<std::pair<std::string, int>>& targets) {
    return connection_errors(targets);
  }
  void send(const std::string& host, int port) { send_test_traffic(host, port); }
  double receive() { return receive_test_traffic(listener_.get()); }

 private:
  UniqueFd listener_;
};

}  // namespace troupe::tools

template <>
inline constexpr auto troupe::actor<troupe::tools::NodeExaminer> =
    troupe::describe<troupe::tools::NodeExaminer>("troupe.NodeExaminer")
        .methods<&troupe::tools::NodeExaminer::info, &troupe::tools::NodeExaminer::listen,
                 &troupe::tools::NodeExaminer::connect, &troupe::tools::NodeExaminer::send,
                 &troupe::tools::NodeExaminer::receive, &troupe::tools::NodeExaminer::account_problems>();

namespace troupe::tools {
namespace {

constexpr std::chrono::seconds kExaminerTimeout{30};

struct ExaminedNode {
  NodeDescription description;
  Handle<NodeExaminer> examiner;
  Future<MachineInfo> pending_info;
  Future<int> pending_port;
  std::optional<MachineInfo> info;
  int port = 0;
  std::vector<CheckResult> results;
  std::vector<const ExaminedNode*> targets;
  std::vector<std::string> unreachable;
  Future<std::vector<std::string>> pending_errors;
};

CallOptions examiner_call() { return CallOptions().timeout(kExaminerTimeout); }

CheckResult examiner_failure(const Failure& failure) {
  return {"node", CheckResult::Status::error, "cannot call an actor on this node: " + failure.error().message,
          "check that the node was started with a --host address that this machine can "
          "reach, and that no firewall blocks its TCP ports"};
}

void collect_machine_info(ExaminedNode& node, const std::map<std::string, std::string>& accounts) {
  try {
    MachineInfo info = node.pending_info.get();
    node.port = node.pending_port.get();
    info.offered_gpus = static_cast<int>(node.description.total.amount("gpu"));
    node.results = check_machine(info);
    node.info = std::move(info);
    if (accounts.empty()) return;
    auto problems = node.examiner.with(examiner_call())
                        .call<&NodeExaminer::account_problems>(node.description.pid, accounts);
    for (const std::string& problem : problems.get())
      node.results.push_back(
          {"accounts", CheckResult::Status::warning, problem,
           "create the account on this node, or run `troupe user update NAME --account ACCOUNT`"});
  } catch (const Failure& failure) {
    node.results.push_back(examiner_failure(failure));
  }
}

bool listens_on_loopback(const MachineInfo& info) {
  return std::any_of(info.addresses.begin(), info.addresses.end(), [&](const NetworkAddress& one) {
    return one.is_loopback && one.interface == info.node_interface;
  });
}

void start_connecting(ExaminedNode& node, const std::vector<ExaminedNode>& all) {
  std::vector<std::pair<std::string, int>> targets;
  for (const ExaminedNode& other : all) {
    if (&other == &node || !other.info) continue;
    if (listens_on_loopback(*other.info) && other.info->machine_id != node.info->machine_id) {
      node.unreachable.push_back(other.description.name + " (it listens on loopback only)");
      continue;
    }
    node.targets.push_back(&other);
    targets.emplace_back(other.info->node_host, other.port);
  }
  node.pending_errors = node.examiner.with(examiner_call()).call<&NodeExaminer::connect>(targets);
}

CheckResult check_reachability(ExaminedNode& node) {
  try {
    std::vector<std::string> errors = node.pending_errors.get();
    for (std::size_t i = 0; i < errors.size(); ++i) {
      const ExaminedNode& other = *node.targets.at(i);
      if (!errors[i].empty())
        node.unreachable.push_back(
            fmt::format("{} at {} ({})", other.description.name, other.info->node_host, errors[i]));
    }
  } catch (const Failure& failure) {
    return examiner_failure(failure);
  }
  if (!node.unreachable.empty())
    return {"reachability", CheckResult::Status::error,
            fmt::format("cannot connect to {}", fmt::join(node.unreachable, ", ")),
            "start each node with a --host address that all other nodes can reach, and allow all TCP ports "
            "between "
            "the nodes"};
  if (node.targets.empty())
    return {"reachability", CheckResult::Status::skipped, "there is no other node to connect to"};
  return {"reachability", CheckResult::Status::ok,
          fmt::format("connected to {0} of {0} other nodes", node.targets.size())};
}

std::vector<LinkMeasurement> measure_links(const std::vector<const ExaminedNode*>& nodes,
                                           const std::vector<NodePair>& pairs) {
  std::vector<std::pair<Future<void>, Future<double>>> calls;
  calls.reserve(pairs.size());
  for (auto [from, to] : pairs)
    calls.emplace_back(nodes[from]
                           ->examiner.with(examiner_call())
                           .call<&NodeExaminer::send>(nodes[to]->info.value().node_host, nodes[to]->port),
                       nodes[to]->examiner.with(examiner_call()).call<&NodeExaminer::receive>());
  std::vector<LinkMeasurement> links;
  for (std::size_t i = 0; i < pairs.size(); ++i) {
    LinkMeasurement& link = links.emplace_back(LinkMeasurement{pairs[i].first, pairs[i].second});
    try {
      calls[i].second.wait_for(kExaminerTimeout);
      calls[i].first.get();
      link.bytes_per_second = calls[i].second.get();
    } catch (const Failure& failure) {
      link.error = failure.error().message;
    }
  }
  return links;
}

std::vector<CheckResult> check_bandwidth(const std::vector<ExaminedNode>& all) {
  constexpr std::size_t kMaxRetests = 32;
  std::vector<const ExaminedNode*> nodes;
  std::vector<std::string> names;
  for (const ExaminedNode& node : all) {
    if (!node.info) continue;
    nodes.push_back(&node);
    names.push_back(node.description.name);
  }
  std::vector<LinkMeasurement> links;
  for (std::vector<NodePair>& pairs : plan_pair_rounds(nodes.size())) {
    for (int direction = 0; direction < 2; ++direction) {
      std::ranges::copy(measure_links(nodes, pairs), std::back_inserter(links));
      for (NodePair& pair : pairs) std::swap(pair.first, pair.second);
    }
  }
  // A link may have been slow only because it shared an uplink with the other pairs of its round.
  double threshold = slow_link_threshold(links);
  std::size_t retests = 0;
  for (LinkMeasurement& link : links) {
    if (link.error.empty() && link.bytes_per_second < threshold && ++retests <= kMaxRetests)
      link = measure_links(nodes, {{link.from, link.to}}).front();
  }
  return judge_links(names, links);
}

}  // namespace

void host_doctor_actors(int argc, char** argv) { Runtime worker(argc, argv, classes<NodeExaminer>); }

std::vector<CheckedPlace> check_cluster(const std::optional<std::string>& head, bool tests_bandwidth,
                                        const std::map<std::string, std::string>& accounts) {
  Runtime runtime(program_arguments().count, program_arguments().values, classes<NodeExaminer>,
                  RuntimeOptions().head(head.value_or("")).own_cluster(false));
  std::vector<ExaminedNode> all;
  std::vector<CheckedPlace> places;
  CallOptions inspection = CallOptions().timeout(2 * kExaminerTimeout);  // It loads libtorch.
  std::vector<NodeDescription> schedulable = schedulable_nodes();
  for (const NodeDescription& description : nodes()) {
    if (!description.alive) continue;
    if (std::none_of(schedulable.begin(), schedulable.end(),
                     [&](const auto& one) { return one.id == description.id; })) {
      places.push_back(
          {description.name,
           {{"node", CheckResult::Status::skipped, "it is drained or out of service, and accepts no actors",
             "run `troupe doctor` on that machine"}}});
      continue;
    }
    auto examiner =
        spawn<NodeExaminer>(ActorOptions().node(description.name).on_failure([](const ActorFailure&) {}));
    all.push_back({description, examiner,
                   examiner.with(inspection).call<&NodeExaminer::info>(description.pid),
                   examiner.with(inspection).call<&NodeExaminer::listen>()});
  }
  if (all.empty() && places.empty())
    return {{"",
             {{"nodes", CheckResult::Status::warning, "the cluster has no nodes",
               "add a node with `troupe node`"}}}};
  for (ExaminedNode& node : all) collect_machine_info(node, accounts);
  for (ExaminedNode& node : all) {
    if (node.info) start_connecting(node, all);
  }
  std::map<std::string, MachineInfo> info_by_node;
  for (ExaminedNode& node : all) {
    if (node.info) {
      node.results.push_back(check_reachability(node));
      info_by_node.emplace(node.description.name, *node.info);
    }
    places.push_back({node.description.name, node.results});
  }
  places.push_back({"", {check_nccl_versions(info_by_node), check_torch_versions(info_by_node)}});
  if (tests_bandwidth) std::ranges::copy(check_bandwidth(all), std::back_inserter(places.back().results));
  return places;
}

}  // namespace troupe::tools
