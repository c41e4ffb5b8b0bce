// troupe status
#include <cstdio>

#include "actors/jobs/queries.h"
#include "tools/client/fleet_view.h"
#include "tools/client/observer_queries.h"
#include "tools/client/queue_table.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  bool json = false;
};

int status(const Options& options) {
  HeadClient client(options.head);
  auto answer = client.wait(client.admin().statusRequest().send());
  auto cluster = answer.getCluster();
  auto fleet = query_fleet(client);
  if (options.json) {
    nlohmann::json all = to_json(cluster);
    if (fleet.getTypes().size() > 0) all["autoscaler"] = to_json(fleet);
    all["jobs_running"] = count_running_jobs(client);
    all["alarms"] = query_alerts(client);
    all["tls"] = cluster.getEncrypted();
    all["users"] = cluster.getUsers();
    print_json(all);
    return kOk;
  }
  constexpr unsigned kMostGone = 3;  // `troupe list nodes` has the earlier ones
  unsigned alive = 0, gone = 0;
  for (auto node : cluster.getNodes()) gone += !node.getAlive();
  Table nodes({"NODE", "STATE", "ACTORS", "FREE/TOTAL", "UP", "NOTE"});
  for (auto node : cluster.getNodes()) {
    alive += node.getAlive();
    if (!node.getAlive() && gone-- > kMostGone) continue;
    nodes.add({node.getName().cStr(), node.getAlive() ? "alive" : "gone",
               std::to_string(actors_of_node(node)), show_free(node.getFree(), node.getTotal()),
               node.getAlive() ? show_age(node.getJoinedUnix()) : "-", node.getReason().cStr()});
  }
  std::printf("head %s, process %d, up %s, store %s\n", cluster.getAddress().cStr(), cluster.getHeadPid(),
              show_age(cluster.getStartedUnix()).c_str(), cluster.getStoreState().cStr());
  std::printf(
      "nodes %u alive, jobs %u running, actors %u alive, %u starting, %u pending, %u restarting, %u dead\n",
      alive, count_running_jobs(client), cluster.getAlive(), cluster.getStarting(), cluster.getPending(),
      cluster.getRestarting(), cluster.getDead());
  if (cluster.getUsers() > 0 || cluster.getEncrypted())
    std::printf("users %u, TLS %s\n", cluster.getUsers(), cluster.getEncrypted() ? "on" : "off");
  if (cluster.getNodes().size() > 0)
    std::printf("\n%s", nodes.text().c_str());
  else if (fleet.getTypes().size() == 0)
    std::printf("no nodes: add one with `troupe node`\n");
  if (fleet.getTypes().size() > 0) std::printf("\n%s", show_fleet(fleet).c_str());
  auto queues = client.wait(client.admin().queuesRequest().send());
  constexpr std::size_t kMaxWaitingRows = 20;
  std::size_t waiting_jobs = jobs::count_waiting_jobs(client);
  if (queues.getGangs().size() > 0 || waiting_jobs > 0)
    std::printf("\n%s", show_queues(queues, waiting_jobs, kMaxWaitingRows).c_str());
  if (cluster.getWarnings().size() > 0) std::printf("\n");
  for (auto warning : cluster.getWarnings()) std::printf("warning: %s\n", one_line(warning, 1000).c_str());
  for (const auto& alarm : query_alerts(client)) std::printf("alert: %s\n", one_line(alarm, 1000).c_str());
  return kOk;
}

}  // namespace

Run add_status(App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe status", "troupe status --head 10.0.0.1:7000 --json"}});
  return [options] { return status(*options); };
}

}  // namespace troupe::tools
