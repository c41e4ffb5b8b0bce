#include "tools/dashboard/lists.h"

#include <fmt/core.h>

#include "actors/jobs/queries.h"
#include "core/text/strings.h"
#include "tools/client/fleet_view.h"
#include "tools/client/observer_queries.h"
#include "tools/client/views.h"
#include "tools/dashboard/job_rows.h"
#include "tools/dashboard/rows.h"
#include "tools/dashboard/workflow_rows.h"

namespace troupe::tools {
namespace {

using nlohmann::json;
using Fields = std::map<std::string, std::string>;

json queues_of(const wire::Admin::QueuesResults::Reader& answer) {
  json out = json::array();
  for (auto view : answer.getQueues()) {
    out.push_back({{"queue", view.getQueue().getName().cStr()},
                   {"parent", view.getQueue().getParent().cStr()},
                   {"weight", view.getQueue().getWeight()},
                   {"share", view.getShare()},
                   {"running", view.getRunning()},
                   {"waiting", view.getWaiting()},
                   {"used", to_json(view.getUsed())}});
    out.back().update(queue_bounds(view.getQueue()));
  }
  return out;
}

json gangs_of(const wire::Admin::QueuesResults::Reader& answer) {
  json out = json::array();
  for (auto gang : answer.getGangs()) {
    if (gang.getRemoved() || gang.getState().getPhase() != wire::GangPhase::WAITING) continue;
    out.push_back({{"gang", gang.getSpec().getName().cStr()},
                   {"queue", gang.getSpec().getQueue().cStr()},
                   {"priority", gang.getSpec().getPriority()},
                   {"job", gang.getJob()},
                   {"submitted", gang.getSubmittedUnix()},
                   {"waiting", gang.getState().getWaiting().cStr()}});
  }
  return out;
}

std::uint64_t number_in(const std::string& text) { return std::strtoull(text.c_str(), nullptr, 10); }

// Queries one of the long lists, which the head filters itself.
json searched(HeadClient& client, bool of_actors, Fields& query) {
  std::uint64_t page = std::clamp<std::uint64_t>(number_in(query["page"]), 1, 1'000'000);
  gcs::Query wanted{query["q"],
                    query["phase"],
                    query["node"],
                    query["sort"],
                    number_in(query["job"]),
                    0,
                    (page - 1) * Rows::kOnAPage,
                    Rows::kOnAPage};
  json out;
  if (of_actors) {
    auto found = find_actors(client, wanted);
    out = {{"total", found.getTotal()}, {"rows", actor_rows(found.getActors())}};
  } else {
    out = query_events(client, wanted);
  }
  out["page"] = page;
  out["pages"] = std::max(page, (out["total"].get<std::uint64_t>() + Rows::kOnAPage - 1) / Rows::kOnAPage);
  return out;
}

json summary(HeadClient& client) {
  json out = to_json(client.wait(client.admin().statusRequest().send()).getCluster());
  out["nodes"] = std::count_if(out["nodes"].begin(), out["nodes"].end(),
                               [](const json& node) { return node["alive"] == true; });
  out["jobs_running"] = count_running_jobs(client);
  out["alarms"] = query_alerts(client);
  return out;
}

}  // namespace

std::optional<std::string> answer_page(HeadClient& client, const std::string& name, Fields query) {
  if (name == "notes") return query_notes(client, query["board"], number_in(query["since"]));
  if (name == "overview") return client.wait(observer(client).overviewRequest().send()).getJson().cStr();
  json out;
  if (name == "cluster") out = summary(client);
  if (name == "actors" || name == "ends") out = searched(client, name == "actors", query);
  if (name == "nodes") out = Rows(query_nodes(client)).select(query);
  if (name == "autoscaler") out = to_json(query_fleet(client));
  if (name == "workflows") out = Rows(workflow_rows(client)).select(query);
  if (name == "jobs") out = select_job_rows(client, query);
  if (name == "queues")
    out = Rows(queues_of(client.wait(client.admin().queuesRequest().send()))).select(query);
  if (name == "gangs") out = Rows(gangs_of(client.wait(client.admin().queuesRequest().send()))).select(query);
  if (name == "gangs") {
    if (std::size_t waiting = jobs::count_waiting_jobs(client); waiting > Rows::kOnAPage)
      out["note"] = fmt::format("only some of the {} waiting jobs are listed here; see Jobs", waiting);
  }
  if (out.is_null()) return {};
  return text::dump_json(out);
}

}  // namespace troupe::tools
