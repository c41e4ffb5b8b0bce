// Membership of nodes.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/labels.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

bool same_agent(const NodeInfo& known, const NodeInfo& joining) {
  bool named = joining.name.empty() || joining.name == known.name;
  return named && known.host_id == joining.host_id && known.pid == joining.pid;
}

}  // namespace

void ControlStore::add_to_placement(NodeId id, const NodeInfo& info, bool is_open) {
  placement_.add_node(
      id, info.name, with_label(info.resources, name_label(info.name)), is_open,
      GpuLinks(info.gpu_distances, static_cast<std::size_t>(info.resources.units("gpu") / Resources::kOne)));
}

void ControlStore::on(NodeJoin& e, Actions& out) {
  NodeInfo& info = e.info;
  for (auto& [id, node] : nodes_) {
    if (node.phase == NodePhase::dead) continue;
    bool same = same_agent(node.info, info);
    // One that does not know this number runs nothing of it: the answer to its join was lost, or it is
    // another agent that looks alike, as in a container that has restarted.
    bool knows = e.was == id || (!e.was && node.jobs.empty());
    if (same && knows && node.phase == NodePhase::awaited) {
      info.name = node.info.name;
      reply(e.request, NodeJoined{id, node.info.name, true}, turn_, out);  // before the commands to it
      return_node(id, node, e, out);
      reconcile_tasks(id, e.tasks, out);
      evict_for_faults(id, out);
      if (node.drain && node.drain->empty_by != 0)
        drain(id, std::max<Time>(node.drain->empty_by - now_, 0), out);
      return;
    }
    if (info.name.empty() ? !same : node.info.name != info.name) continue;
    if (!same && node.phase == NodePhase::alive) {
      reply(e.request,
            Error(ErrorKind::already_exists,
                  fmt::format("a node named {} is already in the cluster; choose another name", info.name)),
            0, out);
      return;
    }
    // The same agent over a new connection, or its successor under the same name: the old node is gone.
    lose_node(id, same ? "it reconnected as a new node" : "another agent took its name", out);
    doom_the_doomed(out);
    break;
  }
  NodeId id{next_id(Counter::node, out)};
  if (info.name.empty()) {
    info.name = "node-" + to_string(id);
    while (node_named(info.name)) info.name += "x";
  }
  NodeRecord node;
  node.info = std::move(info);
  node.joined = now_;
  add_node_record(id, std::move(node));
  const NodeRecord& added = nodes_.at(id);
  add_to_placement(id, added.info, accepts_work(added));
  nodes_changed_ = true;
  persist(Table::nodes, id.value, out);
  reply(e.request, NodeJoined{id, added.info.name}, turn_, out);
  update_exclusions();
  reconcile_tasks(id, e.tasks, out);
  evict_for_faults(id, out);
  if (!ending_) return;
  out.push_back({turn_, ShutdownNode{id, "the cluster was shut down"}});
  lose_node(id, "the cluster was shut down", out, EndCause::cluster_shutdown);
}

void ControlStore::on(NodeLost& e, Actions& out) { lose_node(e.node, e.reason, out); }

void ControlStore::on(NodeReturnFailed& e, Actions&) {
  auto at = nodes_.find(e.node);
  if (at == nodes_.end() || at->second.phase != NodePhase::alive) return;
  at->second.phase = NodePhase::awaited;
  at->second.deadline = now_ + options_.grace;
  deadlines_.insert(at->second.deadline);
  placement_.set_open(e.node, false);
  reconsider_gangs();
}

void ControlStore::on(NodeRemove& e, Actions& out) {
  NodeId id = node_named(e.name);
  bool was_awaited = give_up_on_node(e.name, "it was removed");
  const NodeRecord* last = node(latest_node(e.name));
  bool is_missed = last != nullptr && last->awaits_repair();
  if (!id && (was_awaited || is_missed)) {
    forget_node(e.name, out);
    return reply(e.request, Done{"node " + e.name}, turn_, out);
  }
  if (!id) {
    reply(e.request, Error(ErrorKind::not_found, fmt::format("node {} not found", e.name)), turn_, out);
    return;
  }
  if (nodes_.at(id).phase == NodePhase::alive) out.push_back({turn_, ShutdownNode{id, "it was removed"}});
  nodes_.at(id).is_closed = true;
  lose_node(id, "it was removed", out, EndCause::killed);
  reply(e.request, Done{"node " + e.name}, turn_, out);
}

void ControlStore::lose_node(NodeId id, const std::string& reason, Actions& out, EndCause cause) {
  auto at = nodes_.find(id);
  if (at == nodes_.end() || at->second.phase == NodePhase::dead) return;
  NodeRecord& node = at->second;
  node.phase = NodePhase::dead;
  node.deadline = 0;
  drained_.erase({std::exchange(node.leave_by, 0), id});
  node.reason = reason;
  node.end_cause = cause;
  node.was_autoscaled = is_autoscaled(node);
  if (!node.was_autoscaled) node.lost_at = now_;
  node.unknown_tasks.clear();
  bool has_given_notice = node.is_closed || (node.draining && !node.drain);
  node.is_down = cause == EndCause::lost && !has_given_notice && !node.was_autoscaled;
  if (node.was_autoscaled) {
    node.drain.reset();
    node.health.clear();
  }
  persist(Table::nodes, id.value, out);
  // Before what takes the place of its actors. Where nothing does, they may end in order.
  if (!ending_) out.push_back({turn_, NodeGone{id}});
  auto why =
      std::make_shared<Error>(ErrorKind::actor_died, "node " + node.info.name + " was lost: " + reason);
  why->node = id;
  for (ProcessId process : std::set(node.processes)) process_over(process, why, out);
  for (JobId job : node.jobs) {
    auto found = jobs_.find(job);
    if (found != jobs_.end()) found->second.nodes.erase(id);
  }
  node.jobs.clear();
  placement_.remove_node(id);
  update_exclusions();
  nodes_changed_ = true;
  std::vector<GangId> gangs;
  for (const auto& [gang, record] : gangs_) gangs.push_back(gang);
  for (GangId gang : gangs) leave_if_broken(gang, out);
  dead_nodes_.push_back(id);
  has_new_dead_nodes_ = true;
}

// The agent lived on while the head was away. It is told again what it should host, and what not; it answers
// with what became of it, so nothing else needs to be compared.
void ControlStore::return_node(NodeId id, NodeRecord& node, NodeJoin& join, Actions& out) {
  node.phase = NodePhase::alive;
  node.deadline = 0;
  node.info.address = join.info.address;
  node.info.price = join.info.price;
  node.info.is_unchecked = join.info.is_unchecked;
  node.unknown_tasks.clear();
  placement_.set_open(id, accepts_work(node));
  std::set<JobId> leased = node.jobs;
  // A job without a lease there left no trace in the store, but its zygote may run.
  for (JobId job_id : join.jobs) {
    if (leased.count(job_id) > 0) continue;
    auto found = jobs_.find(job_id);
    if (found == jobs_.end() || found->second.ended) {
      out.push_back({turn_, EndJob{id, job_id, ++orders_}});
    } else {
      node.jobs.insert(job_id);
      found->second.nodes[id].started = true;
    }
  }
  for (JobId job_id : leased) {
    auto found = jobs_.find(job_id);
    if (found == jobs_.end()) continue;
    JobRecord& job = found->second;
    bool wanted = false;
    job.actors.each([&](ActorRecord& record) {
      wanted |=
          record.node == id && (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive);
    });
    if (!wanted) {
      end_job_on(id, job_id, out);
      continue;
    }
    job.nodes[id].started = false;
    start_job(id, job_id, out);
    job.actors.each([&](ActorRecord& record) {
      if (record.node != id) return;
      if (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive) {
        send_place(record, out);
      } else {
        record.ending = false;
        order_destroy(record, out);
      }
    });
  }
  for (const auto& [gang_id, gang] : gangs_) {
    if (gang.unchecked_nodes.contains(id)) ask_node_about_program(id, gang, out);
  }
}

void ControlStore::forget_awaited(Actions& out) {
  deadlines_.erase(deadlines_.begin(), deadlines_.upper_bound(now_));
  std::vector<NodeId> nodes;
  for (const auto& [id, node] : nodes_) {
    if (node.phase == NodePhase::awaited && node.deadline <= now_) nodes.push_back(id);
  }
  for (NodeId id : nodes) lose_node(id, "it did not reconnect after the head restarted", out);
  reconsider_gangs();
  std::vector<JobId> jobs;
  for (const auto& [id, job] : jobs_) {
    if (job.awaited && job.deadline <= now_) jobs.push_back(id);
  }
  for (JobId id : jobs) end_job(id, "its driver did not reconnect after the head restarted", out);
}

}  // namespace troupe::gcs
