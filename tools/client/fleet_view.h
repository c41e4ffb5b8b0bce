// Formats the autoscaler's nodes as text and JSON. Thread: main.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "core/config/head_client.h"
#include "core/protocol/fleet.capnp.h"

namespace troupe::tools {

// It has no node types if the cluster has no autoscaler. It owns the response that it reads from.
class FleetAnswer : public wire::FleetView::Reader {
 public:
  explicit FleetAnswer(kj::Own<capnp::Response<wire::FleetAdmin::FleetResults>> answer)
      : wire::FleetView::Reader(answer->getFleet()), answer_(kj::mv(answer)) {}

 private:
  kj::Own<capnp::Response<wire::FleetAdmin::FleetResults>> answer_;
};
FleetAnswer query_fleet(HeadClient& client);

bool is_on_its_way(wire::InstanceView::Reader instance);  // It has not joined the cluster yet.
std::string show_fleet(wire::FleetView::Reader fleet);
nlohmann::json to_json(wire::FleetView::Reader fleet);
nlohmann::json node_to_json(wire::InstanceView::Reader instance);  // Describes it as an absent node.

}  // namespace troupe::tools
