// Nodes that come and go by themselves, as people and programs see them. Thread: main.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "core/config/head_client.h"
#include "core/protocol/fleet.capnp.h"

namespace troupe::tools {

// Without types where nodes come and go by hand. It holds the answer it was read from.
class FleetAnswer : public wire::FleetView::Reader {
 public:
  FleetAnswer() = default;
  explicit FleetAnswer(kj::Own<capnp::Response<wire::FleetAdmin::FleetResults>> answer)
      : wire::FleetView::Reader(answer->getFleet()), answer_(kj::mv(answer)) {}

 private:
  kj::Own<capnp::Response<wire::FleetAdmin::FleetResults>> answer_;
};
FleetAnswer query_fleet(HeadClient& client);

bool is_on_its_way(wire::InstanceView::Reader instance);  // no node of the cluster yet
std::string show_fleet(wire::FleetView::Reader fleet);
nlohmann::json to_json(wire::FleetView::Reader fleet);
nlohmann::json node_to_json(wire::InstanceView::Reader instance);  // as a node that is not there

}  // namespace troupe::tools
