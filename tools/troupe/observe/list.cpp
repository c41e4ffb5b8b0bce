// troupe list nodes|actors|jobs|objects
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>

#include "tools/client/fleet_view.h"
#include "tools/client/observer_queries.h"
#include "tools/client/store_clients.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  std::string what;
  bool json = false;
  std::uint32_t limit = 100;
  std::uint64_t job = 0;
  std::string state, node, sort;

  bool wants(const std::string& its_state, const std::string& its_node) const {
    return (state.empty() || state == its_state) && (node.empty() || node == its_node);
  }
  bool wants(wire::NodeView::Reader one) const {
    return wants(one.getAlive() ? "alive" : "gone", one.getName());
  }
  bool wants(wire::InstanceView::Reader one) const {
    return is_on_its_way(one) && wants(one.getPhase(), one.getName());
  }
};

void list_nodes(HeadClient& client, const Options& options) {
  auto answer = client.wait(client.admin().nodesRequest().send());
  auto fleet = query_fleet(client);
  if (options.json) {
    auto all = nlohmann::json::array();
    for (auto node : answer.getNodes())
      if (options.wants(node)) all.push_back(to_json(node));
    for (auto instance : fleet.getInstances()) {
      if (options.wants(instance)) all.push_back(node_to_json(instance));
    }
    return print_json(all);
  }
  Table table({"NODE", "NAME", "STATE", "PID", "ACTORS", "FREE/TOTAL", "UP", "NOTE"});
  for (auto node : answer.getNodes()) {
    if (!options.wants(node)) continue;
    table.add({std::to_string(node.getNode()), node.getName().cStr(), node.getAlive() ? "alive" : "gone",
               std::to_string(node.getPid()), std::to_string(actors_of_node(node)),
               show_free(node.getFree(), node.getTotal()),
               node.getAlive() ? show_age(node.getJoinedUnix()) : "-", node.getReason().cStr()});
  }
  for (auto instance : fleet.getInstances()) {
    if (!options.wants(instance)) continue;
    table.add({"-", instance.getName().cStr(), instance.getPhase().cStr(), "-", "-",
               show_amounts(instance.getTotal()), "-", instance.getNote().cStr()});
  }
  std::fputs(table.text().c_str(), stdout);
}

void list_jobs(HeadClient& client, const Options& options) {
  auto jobs = nlohmann::json::array();
  for (const auto& job : query_jobs(client))
    if (options.wants(job["phase"], "") && (options.job == 0 || job["job"] == options.job))
      jobs.push_back(job);
  if (options.json) return print_json(jobs);
  Table table({"JOB", "NAME", "STATE", "DRIVER", "ACTORS", "AGE", "USER", "COMMAND", "NOTE"});
  for (const auto& job : jobs)
    table.add({job["job"].dump(), job["name"], job["phase"], job["pid"].dump(), job["actors"].dump(),
               show_age(job["started"]), one_line(job["user"]), one_line(job["command"], 60), job["reason"]});
  std::fputs(table.text().c_str(), stdout);
}

void list_actors(HeadClient& client, const Options& options) {
  auto answer = find_actors(client, {.state = options.state,
                                     .node = options.node,
                                     .sort = options.sort.empty() ? "" : "-" + options.sort,
                                     .job = options.job,
                                     .limit = options.limit});
  if (options.json) return print_json(actor_rows(answer.getActors()));
  Table table({"ACTOR", "NAME", "CLASS", "STATE", "JOB", "NODE", "PID", "RESTARTS", "SINCE", "MEMORY",
               "RESOURCES", "NOTE"});
  for (auto found : answer.getActors()) {
    auto actor = found.getView();
    auto state = actor.getState();
    table.add({actor_id_text(actor), actor.getName().cStr(), state.getClassName().cStr(),
               phase_name(state.getPhase()), std::to_string(actor.getJob()), actor.getNode().cStr(),
               actor.getPid() != 0 ? std::to_string(actor.getPid()) : "-",
               std::to_string(actor.getRestarts()),
               found.getSinceUnix() > 0 ? show_age(found.getSinceUnix()) : "-", show_size(found.getMemory()),
               show_amounts(actor.getResources()), actor_note(actor)});
  }
  std::fputs(table.text().c_str(), stdout);
  if (answer.getTotal() > answer.getActors().size()) {
    std::printf("… %u more; see --limit\n", answer.getTotal() - answer.getActors().size());
  }
}

std::string object_id(wire::ObjectId::Reader id) {
  constexpr int kCounter = 36;  // bits; runtime/objects/object_id.h
  return std::to_string(id.getNode()) + "." + std::to_string(id.getNumber() >> kCounter) + "." +
         std::to_string(id.getNumber() & ((std::uint64_t{1} << kCounter) - 1));
}

void list_objects(HeadClient& client, const Options& options) {
  std::vector<std::string> missing;
  auto stores = object_stores(client, missing);
  auto json = nlohmann::json::array();
  Table table({"OBJECT", "NODE", "BYTES", "STATE", "HOLDERS", "IN TRANSIT", "NODES", "PINNED", "AGE", "PID"});
  std::uint64_t left_out = 0;
  for (auto& store : stores) {
    if (!options.wants("", store.name)) continue;
    auto request = store.peer.listRequest();
    request.setLimit(options.limit);
    auto answer = client.wait(request.send());
    left_out += answer.getTotal() - answer.getObjects().size();
    for (auto object : answer.getObjects()) {
      json.push_back({{"object", object_id(object.getId())},
                      {"node", store.name},
                      {"home", object.getId().getNode()},
                      {"bytes", object.getSize()},
                      {"state", object.getState().cStr()},
                      {"holders", object.getHolders()},
                      {"transits", object.getTransits()},
                      {"borrowers", object.getBorrowers().size()},
                      {"read", object.getPinned()},
                      {"age_ms", object.getAgeMs()},
                      {"pid", object.getPid()}});
      table.add({object_id(object.getId()), store.name, std::to_string(object.getSize()),
                 object.getState().cStr(), std::to_string(object.getHolders()),
                 std::to_string(object.getTransits()), std::to_string(object.getBorrowers().size()),
                 object.getPinned() ? "yes" : "-", std::to_string(object.getAgeMs() / 1000) + "s",
                 std::to_string(object.getPid())});
    }
  }
  for (const auto& one : missing)
    std::fprintf(stderr, "troupe list: no response from %s\n", one_line(one, 1000).c_str());
  if (options.json) return print_json(json);
  std::fputs(table.text().c_str(), stdout);
  if (left_out > 0) std::printf("… %llu more; see --limit\n", static_cast<unsigned long long>(left_out));
}

// What is listed is what the head holds to be so. Changes it makes now are not durable yet.
void tell_if_store_is_away(HeadClient& client) {
  auto answer = client.wait(client.admin().statusRequest().send());
  auto cluster = answer.getCluster();
  if (cluster.getStoreAwaySince() == 0) return;
  std::fprintf(
      stderr,
      "troupe list: the head's store has been unreachable for %s; changes are delayed until it recovers\n",
      show_age(cluster.getStoreAwaySince()).c_str());
}

void check_filters(const Options& options) {
  std::map<std::string, std::vector<std::string>> states = {
      {"nodes", {"alive", "gone"}},
      {"jobs", {"waiting", "running", "detached", "ended"}},
      {"actors", {"pending", "starting", "alive", "restarting", "dead"}}};
  const auto& allowed = states[options.what];
  if (!options.state.empty() && allowed.empty()) throw UsageError("--state does not apply to objects");
  if (!options.state.empty() && std::ranges::find(allowed, options.state) == allowed.end())
    throw UsageError(fmt::format("--state: expected {} for {}, got \"{}\"", list_choices(allowed),
                                 options.what, options.state));
  if (options.what == "jobs" && !options.node.empty())
    throw UsageError("--node does not apply to jobs; use `troupe list actors --node NAME`");
}

int list(const Options& options) {
  check_filters(options);
  HeadClient client(options.head);
  if (options.what != "objects") tell_if_store_is_away(client);
  if (options.what == "nodes")
    list_nodes(client, options);
  else if (options.what == "jobs")
    list_jobs(client, options);
  else if (options.what == "objects")
    list_objects(client, options);
  else
    list_actors(client, options);
  return kOk;
}

}  // namespace

Run add_list(App& app) {
  auto options = std::make_shared<Options>();
  limit_to(app.add_option("KIND", options->what, "kind of item to list"),
           {"nodes", "actors", "jobs", "objects"})
      ->required();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print JSON");
  add_integer(app, options->limit,
              {"--limit", "N", "maximum number of actors, or of objects per node; 0 lists all"}, 0,
              UINT32_MAX);
  add_integer(app, options->job, {"--job", "JOB", "program whose actors or row are shown", "all"}, 0);
  add_value(app, options->state, {"--state", "STATE", "state filter", "all states"});
  add_value(app, options->node, {"--node", "NAME", "node filter for nodes, actors and objects", "all nodes"});
  limit_to(add_value(app, options->sort, {"--sort", "KEY", "sort key for actors, highest first", "none"}),
           {"cpu", "memory", "restarts"});
  set_help(app, {.notes = {"The states of a node are alive and gone.",
                           "`jobs` lists programs, whose states are waiting, running, detached and ended.",
                           "The states of an actor are pending, starting, alive, restarting and dead."},
                 .examples = {"troupe list nodes", "troupe list actors --state alive --sort memory"}});
  return [options] { return list(*options); };
}

}  // namespace troupe::tools
