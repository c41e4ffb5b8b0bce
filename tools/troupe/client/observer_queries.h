// What commands and the dashboard ask the head's observer, as JSON. Thread: the client's. They throw
// HeadFailed.
#pragma once

#include <nlohmann/json.hpp>

#include "core/config/head_client.h"
#include "core/protocol/telemetry.capnp.h"
#include "gcs/observer/event_log.h"

namespace troupe::tools {

inline wire::ObserverAdmin::Client observer(HeadClient& client) {
  return client.admin().castAs<wire::ObserverAdmin>();
}

capnp::Response<wire::ObserverAdmin::FindActorsResults> find_actors(HeadClient& client,
                                                                    const gcs::Query& wanted);
nlohmann::json actor_rows(capnp::List<wire::FoundActor>::Reader actors);
nlohmann::json query_jobs(HeadClient& client);
unsigned count_running_jobs(HeadClient& client);  // programs and submitted commands
nlohmann::json query_nodes(HeadClient& client);   // with what they use, once they have told
nlohmann::json query_alerts(HeadClient& client);
nlohmann::json query_events(HeadClient& client, const gcs::Query& wanted);  // as EventLog::find
std::string query_notes(HeadClient& client, const std::string& board,
                        std::uint64_t since);  // as Boards::read

// For tables.
std::string show_size(double bytes);  // As text::format_size, but "-" for 0.
std::string show_percent(double part);

}  // namespace troupe::tools
