// What people and `troupe status` see of the control store.
#pragma once

#include "core/protocol/cluster.capnp.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {

// "(Class) waits for …", and what some nodes have of what it needs; empty: it does not wait.
std::string describe_wait(const ControlStore& core, const ActorRecord& record);
// Returns the command of a job, and the name that a holder of the cluster token has given.
std::string describe_job(const ControlStore& core, JobId id);
// Returns "job 3" or "jobs 5-9" for each run of consecutive IDs.
std::vector<std::string> describe_job_ranges(const std::vector<JobId>& sorted);
void view_cluster(const HeadState& head, const Visibility& visibility, wire::ClusterView::Builder to);
void view_node(const ControlStore& core, NodeId id, wire::NodeView::Builder to);
// Returns the jobs of drivers, the running batch jobs, and a bounded number of waiting and finished ones.
std::vector<JobId> listed_jobs(const ControlStore& core);
void view_job(const ControlStore& core, JobId id, wire::JobView::Builder to, Time now);
void view_actor(const ControlStore& core, const ActorRecord& record, const std::string& reader,
                wire::ActorView::Builder to);

// All nodes, living ones first in the order they joined. People see only the latest record of each name,
// whereas programs also need to know that its predecessors are gone.
enum class NodeRecords : std::uint8_t { latest, all };
template <class Init>
void view_nodes(const ControlStore& core, Init&& init, NodeRecords which = NodeRecords::all) {
  std::vector<NodeId> ids;
  for (bool dead : {false, true}) {
    for (const auto& [id, node] : core.nodes()) {
      bool is_shown = !dead || which == NodeRecords::all || core.latest_node(node.info.name) == id;
      if ((node.phase == NodePhase::dead) == dead && is_shown) ids.push_back(id);
    }
  }
  auto list = init(static_cast<unsigned>(ids.size()));
  for (unsigned i = 0; i < list.size(); ++i) view_node(core, ids[i], list[i]);
}

}  // namespace troupe::gcs
