// troupe top
#include <sys/ioctl.h>
#include <unistd.h>

#include <sstream>

#include "tools/client/observer_queries.h"
#include "tools/client/table.h"
#include "tools/client/use_views.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/observe/commands.h"

namespace troupe::tools {
namespace {

struct TopOptions {
  std::optional<std::string> head;
  gcs::Query wanted{.state = "alive", .sort = "cpu", .limit = 100};
  bool once = false, json = false;
};

nlohmann::json query_batch_jobs(HeadClient& client, const gcs::Query& wanted) {
  nlohmann::json rows = query_current_use(client, wanted.node);
  auto& list = rows.get_ref<nlohmann::json::array_t&>();
  std::erase_if(list, [&](const nlohmann::json& row) { return wanted.job != 0 && row["job"] != wanted.job; });
  const char* key = wanted.sort == "-memory" ? "memory" : "cpu";
  std::stable_sort(list.begin(), list.end(), [key](const auto& a, const auto& b) { return a[key] > b[key]; });
  if (list.size() > wanted.limit) list.resize(wanted.limit);
  return rows;
}

std::string draw_batch_jobs(const nlohmann::json& rows, std::size_t max_rows) {
  if (rows.empty()) return "";
  Table jobs({"JOB", "CPU", "RESERVED", "MEMORY", "GPU", "NODE", "USER", "NAME"});
  for (const auto& row : rows) {
    if (max_rows-- == 0) break;
    jobs.add({row["job"].dump(), show_percent(row["cpu"]), show_percent(row["reserved_cpus"]),
              show_size(row["memory"]), row["gpu"].is_null() ? "-" : show_percent(row["gpu"]), row["node"],
              row["user"], row["name"]});
  }
  return jobs.text() + "\n";
}

nlohmann::json query_snapshot(HeadClient& client, const gcs::Query& wanted) {
  auto nodes = nlohmann::json::array();
  for (const auto& node : query_nodes(client))
    if (node["alive"] && (wanted.node.empty() || node["name"] == wanted.node)) nodes.push_back(node);
  std::stable_sort(nodes.begin(), nodes.end(),
                   [](const auto& a, const auto& b) { return a.value("cpu", 0.0) > b.value("cpu", 0.0); });
  auto found = find_actors(client, wanted);
  return {{"nodes", nodes},
          {"alive", found.getTotal()},
          {"actors", actor_rows(found.getActors())},
          {"jobs", query_batch_jobs(client, wanted)},
          {"alarms", query_alerts(client)}};
}

std::string draw_top(const nlohmann::json& seen, std::size_t max_nodes) {
  std::string jobs = draw_batch_jobs(seen["jobs"], max_nodes);
  std::string out = std::to_string(seen["nodes"].size()) + " nodes, " + seen["alive"].dump() + " actors\n";
  for (const auto& alert : seen["alarms"]) out += "alert: " + one_line(alert) + "\n";
  Table nodes({"NODE", "CPU", "MEMORY", "TOTAL", "ACTORS", "GPUS"}),
      actors({"ACTOR", "CPU", "MEMORY", "JOB", "NODE", "RESTARTS", "CLASS", "NAME"});
  for (const auto& node : seen["nodes"]) {
    if (max_nodes-- == 0) break;
    std::string gpus;
    for (const auto& gpu : node.value("gpus", nlohmann::json::array()))
      gpus += show_percent(gpu["busy"]) + " ";
    nodes.add({one_line(node["name"]), show_percent(node.value("cpu", 0.0)),
               show_size(node.value("memory", 0.0)), show_size(node.value("memory_total", 0.0)),
               node["actors"].dump(), gpus});
  }
  for (const auto& one : seen["actors"])
    actors.add({one["actor"], show_percent(one["cpu"]),
                show_size(one["memory"]) + (one["isolation"] == "light" ? " shared" : ""), one["job"].dump(),
                one_line(one["node"]), one["restarts"].dump(), one_line(one["class"]),
                one_line(one["name"])});
  return out + "\n" + nodes.text() + "\n" + jobs + actors.text();
}

int show_top(TopOptions options) {
  options.wanted.sort.insert(0, 1, '-');
  HeadClient client(options.head);
  if (options.json) return print_json(query_snapshot(client, options.wanted)), kOk;
  for (winsize size{}; !options.once && ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
       ::sleep(1)) {
    std::istringstream lines(draw_top(query_snapshot(client, options.wanted), size.ws_row / 3));
    std::string screen = "\033[H", line;
    for (int row = 1; row < size.ws_row && std::getline(lines, line); ++row)
      screen += one_line(line, size.ws_col - 2U) + "\033[K\n";
    std::printf("%s\033[J", screen.c_str());
    std::fflush(stdout);
  }
  std::fputs(draw_top(query_snapshot(client, options.wanted), SIZE_MAX).c_str(), stdout);
  return kOk;
}

}  // namespace

Run add_top(App& app) {
  auto options = std::make_shared<TopOptions>();
  add_head_option(app, options->head);
  limit_to(add_value(app, options->wanted.sort,
                     {"--sort", "KEY", "sort key for batch jobs and actors, highest first"}),
           {"cpu", "memory", "restarts"});
  add_integer(app, options->wanted.job,
              {"--job", "JOB", "program or job that is shown, with its actors", "all"}, 0);
  add_value(app, options->wanted.node, {"--node", "NAME", "node to show", "all nodes"});
  app.add_flag("--once", options->once, "print one snapshot instead of refreshing until Ctrl-C");
  app.add_flag("--json", options->json, "print one snapshot as JSON");
  set_help(app, {.examples = {"troupe top", "troupe top --sort memory --once"}});
  return [options] { return show_top(*options); };
}

}  // namespace troupe::tools
