#include "tools/client/observer_queries.h"

#include <algorithm>
#include <cmath>

#include "core/text/units.h"
#include "tools/client/views.h"

namespace troupe::tools {
namespace {

void write_search(wire::Search::Builder to, const gcs::Query& wanted) {
  to.setWords(wanted.words);
  to.setState(wanted.state);
  to.setNode(wanted.node);
  to.setSort(wanted.sort);
  to.setJob(wanted.job);
  to.setSinceUnix(wanted.since);
  to.setSkip(wanted.skip);
  to.setLimit(wanted.limit);
}

std::map<std::string, nlohmann::json> board_of(HeadClient& client, const char* name) {
  auto board = nlohmann::json::parse(query_notes(client, name, 0));
  std::map<std::string, nlohmann::json> out;
  for (auto& note : board["notes"]) out[note[0]] = std::move(note[2]);
  return out;
}

}  // namespace

capnp::Response<wire::ObserverAdmin::FindActorsResults> find_actors(HeadClient& client,
                                                                    const gcs::Query& wanted) {
  auto request = observer(client).findActorsRequest();
  write_search(request.initSearch(), wanted);
  return client.wait(request.send());
}

nlohmann::json actor_rows(capnp::List<wire::FoundActor>::Reader actors) {
  auto out = nlohmann::json::array();
  for (auto one : actors) {
    nlohmann::json& row = out.emplace_back(to_json(one.getView()));
    row["cpu"] = one.getCpu();
    row["memory"] = one.getMemory();
    row["since"] = one.getSinceUnix();
  }
  return out;
}

nlohmann::json query_jobs(HeadClient& client) {
  auto out = nlohmann::json::array();
  auto answer = client.wait(observer(client).findJobsRequest().send());
  for (auto one : answer.getJobs())
    out.emplace_back(to_json(one.getView()))
        .update(
            {{"user", one.getUser().cStr()}, {"command", one.getCommand().cStr()}, {"cost", one.getCost()}});
  auto submitted = board_of(client, "submitted");
  for (auto& job : out)
    if (const auto& state = submitted[job["job"].dump()]; state.is_object()) job.update(state);
  return out;
}

unsigned count_running_jobs(HeadClient& client) {
  auto jobs = query_jobs(client);
  return std::count_if(jobs.begin(), jobs.end(), [](const auto& job) { return job["phase"] == "running"; });
}

nlohmann::json query_nodes(HeadClient& client) {
  auto out = list_to_json(client.wait(client.admin().nodesRequest().send()).getNodes());
  auto uses = board_of(client, "nodes");
  for (auto& node : out)
    if (const auto& use = uses[node["name"]]; use.is_object() && node["alive"]) node.update(use);
  return out;
}

nlohmann::json query_alerts(HeadClient& client) {
  auto out = nlohmann::json::array();
  auto answer = client.wait(observer(client).alarmsRequest().send());
  for (auto words : answer.getAlarms()) out.push_back(words.cStr());
  return out;
}

nlohmann::json query_events(HeadClient& client, const gcs::Query& wanted) {
  auto request = observer(client).eventsRequest();
  write_search(request.initSearch(), wanted);
  return nlohmann::json::parse(std::string(client.wait(request.send()).getJson()));
}

std::string query_notes(HeadClient& client, const std::string& board, std::uint64_t since) {
  auto request = observer(client).notesRequest();
  request.setBoard(board);
  request.setSince(since);
  return client.wait(request.send()).getJson();
}

std::string show_size(double bytes) { return bytes > 0 ? text::format_size(bytes) : "-"; }

std::string show_percent(double part) { return std::to_string(std::lround(100 * part)) + "%"; }

}  // namespace troupe::tools
