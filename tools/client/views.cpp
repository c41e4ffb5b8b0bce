#include "tools/client/views.h"

#include <cstdio>

#include "core/base/ids.h"
#include "core/base/resources.h"
#include "core/control/kj_error.h"

namespace troupe::tools {
namespace {

using nlohmann::json;

template <class List>
json plain(List list) {
  auto out = json::array();
  for (auto one : list) out.push_back(one);
  return out;
}

}  // namespace

json to_json(capnp::List<wire::Amount>::Reader list) {
  auto out = json::object();
  for (auto one : list) {
    if (one.getUnits() % Resources::kOne == 0)
      out[one.getName().cStr()] = one.getUnits() / Resources::kOne;
    else
      out[one.getName().cStr()] = static_cast<double>(one.getUnits()) / Resources::kOne;
  }
  return out;
}

unsigned actors_of_node(wire::NodeView::Reader node) { return static_cast<unsigned>(node.getHostedActors()); }

json queue_bounds(wire::Queue::Reader queue) {
  json limit = to_json(queue.getLimit());
  for (auto name : queue.getForbidden()) limit[name.cStr()] = 0;
  json members = queue.hasMembers() ? json::array() : json();
  for (auto name : queue.getMembers()) members.push_back(name.cStr());
  json user_limit = to_json(queue.getUserLimit());
  if (queue.getUserJobs() > 0) user_limit["jobs"] = queue.getUserJobs();
  return {{"quota", to_json(queue.getQuota())},
          {"reclaim", queue.getReclaimsAll() ? "all" : "preemptible"},
          {"user_limit", std::move(user_limit)},
          {"members", std::move(members)},
          {"max_priority", queue.getMaxPriority()},
          {"limit", std::move(limit)},
          {"default_time_limit", seconds_or_null(queue.getDefaultTimeLimitMs())},
          {"max_time_limit", seconds_or_null(queue.getMaxTimeLimitMs())},
          {"max_grace_period", seconds_or_null(queue.getMaxGracePeriodMs())},
          {"default_memory_per_cpu",
           queue.getDefaultMemoryPerCpu() > 0 ? json(queue.getDefaultMemoryPerCpu()) : json()}};
}

json seconds_or_null(std::int64_t milliseconds) {
  if (milliseconds <= 0) return nullptr;
  if (milliseconds % 1000 == 0) return milliseconds / 1000;
  return static_cast<double>(milliseconds) / 1000;
}

const char* phase_name(wire::ActorPhase phase) {
  switch (phase) {
    case wire::ActorPhase::PENDING:
      return "pending";
    case wire::ActorPhase::STARTING:
      return "starting";
    case wire::ActorPhase::ALIVE:
      return "alive";
    case wire::ActorPhase::RESTARTING:
      return "restarting";
    case wire::ActorPhase::DEAD:
      return "dead";
  }
  return "unknown";
}

std::string actor_id_text(wire::ActorView::Reader actor) {
  return to_string(ActorId{actor.getState().getActor()});
}

std::string actor_note(wire::ActorView::Reader actor) {
  std::string note = actor.getWaiting().cStr();
  if (note.empty() && actor.getState().hasFailure()) note = actor.getState().getFailure().getMessage().cStr();
  return note.substr(0, note.find('\n'));
}

json to_json(wire::NodeView::Reader node) {
  json faults = json::array();
  for (auto fault : node.getFaults())
    faults.push_back({{"gpu", fault.getGpu() < 0 ? json() : json(fault.getGpu())},
                      {"cause", fault.getCause().cStr()},
                      {"reason", fault.getReason().cStr()},
                      {"since", fault.getSinceUnixMs() / 1000}});
  return {{"node", node.getNode()},
          {"name", node.getName().cStr()},
          {"alive", node.getAlive()},
          {"address", node.getAddress().cStr()},
          {"host", node.getHostId().cStr()},
          {"pid", node.getPid()},
          {"total", to_json(node.getTotal())},
          {"free", to_json(node.getFree())},
          {"actors", actors_of_node(node)},
          {"joined", node.getJoinedUnix()},
          {"reason", node.getReason().cStr()},
          {"schedulable", node.getAlive() && !node.getClosed()},
          {"faults", std::move(faults)}};
}

json to_json(wire::JobView::Reader job) {
  return {{"job", job.getJob()},
          {"name", job.getName().cStr()},
          {"phase", job.getPhase().cStr()},
          {"pid", job.getPid()},
          {"host", job.getHostId().cStr()},
          {"actors", job.getActors()},
          {"started", job.getStartedUnix()},
          {"ended", job.getEndedUnix()},
          {"reason", job.getReason().cStr()}};
}

json to_json(wire::ActorView::Reader actor) {
  auto state = actor.getState();
  json out = {{"actor", actor_id_text(actor)},
              {"name", actor.getName().cStr()},
              {"class", state.getClassName().cStr()},
              {"phase", phase_name(state.getPhase())},
              {"incarnation", state.getIncarnation()},
              {"job", actor.getJob()},
              {"node", actor.getNode().cStr()},
              {"process", state.getEndpoint().getProcess()},
              {"pid", actor.getPid()},
              {"restarts", actor.getRestarts()},
              {"isolation", actor.getIsolation() == wire::Isolation::LIGHT ? "light" : "process"},
              {"resources", to_json(actor.getResources())},
              {"gpus", plain(actor.getGpus())},
              {"infeasible", state.getInfeasible()},
              {"waiting", actor.getWaiting().cStr()}};
  if (state.hasFailure()) out["failure"] = state.getFailure().getMessage().cStr();
  out["failed"] = state.getPhase() == wire::ActorPhase::DEAD && state.hasFailure() &&
                  read_failure(state.getFailure()).kind != ErrorKind::cancelled;
  return out;
}

json to_json(wire::ClusterView::Reader cluster) {
  auto warnings = json::array();
  for (auto one : cluster.getWarnings()) warnings.push_back(one.cStr());
  return {{"address", cluster.getAddress().cStr()},
          {"head_pid", cluster.getHeadPid()},
          {"started", cluster.getStartedUnix()},
          {"version", cluster.getVersion().cStr()},
          {"store", cluster.getStoreState().cStr()},
          {"store_away_since", cluster.getStoreAwaySince()},
          {"nodes", list_to_json(cluster.getNodes())},
          {"jobs_running", cluster.getJobsRunning()},
          {"actors",
           {{"pending", cluster.getPending()},
            {"starting", cluster.getStarting()},
            {"alive", cluster.getAlive()},
            {"restarting", cluster.getRestarting()},
            {"dead", cluster.getDead()}}},
          {"warnings", warnings}};
}

void print_json(const json& value) {
  std::printf("%s\n", value.dump(2, ' ', false, json::error_handler_t::replace).c_str());
}

}  // namespace troupe::tools
