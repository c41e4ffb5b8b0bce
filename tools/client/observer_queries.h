// Queries the head's observer for commands and the dashboard. Thread: the client's. Errors: HeadFailed.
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
unsigned count_running_jobs(HeadClient& client);  // Counts drivers and batch jobs.
nlohmann::json query_nodes(HeadClient& client);   // Includes their usage once they have reported it.
nlohmann::json query_alerts(HeadClient& client);
nlohmann::json query_events(HeadClient& client, const gcs::Query& wanted);  // As in EventLog::find.
std::string query_notes(HeadClient& client, const std::string& board,
                        std::uint64_t since);  // As in StatusStore::read.

// For tables.
std::string show_size(double bytes);  // As text::format_size, but "-" for 0.
std::string show_percent(double part);

}  // namespace troupe::tools
