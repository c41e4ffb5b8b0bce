#include "tools/client/fleet_view.h"

#include <ctime>
#include <string_view>

#include "tools/client/table.h"
#include "tools/client/views.h"

namespace troupe::tools {
namespace {

constexpr std::int64_t kRecentSeconds = 600;  // How long a removed node is still shown.

}  // namespace

FleetAnswer query_fleet(HeadClient& client) {
  auto request = client.admin().castAs<wire::FleetAdmin>().fleetRequest();
  return FleetAnswer(kj::heap(client.wait(request.send())));
}

bool is_on_its_way(wire::InstanceView::Reader instance) {
  std::string_view phase = instance.getPhase().cStr();
  return phase == "wanted" || phase == "launched";
}

std::string show_fleet(wire::FleetView::Reader fleet) {
  Table types({"TYPE", "PROVIDER", "NODES", "MIN", "MAX", "RESOURCES"});
  for (auto type : fleet.getTypes()) {
    types.add({type.getName().cStr(), type.getEngine().cStr(), std::to_string(type.getNodes()),
               std::to_string(type.getLeast()), std::to_string(type.getMost()),
               show_amounts(type.getResources())});
  }
  std::string text = types.text();
  Table instances({"INSTANCE", "STATE", "SINCE", "NOTE"});
  std::size_t shown = 0;
  for (auto instance : fleet.getInstances()) {
    std::string_view phase = instance.getPhase().cStr();
    bool is_old = phase == "gone" && std::time(nullptr) - instance.getSinceUnix() > kRecentSeconds;
    if (phase == "joined" || is_old) continue;
    ++shown;
    instances.add({instance.getName().cStr(), instance.getPhase().cStr(), show_age(instance.getSinceUnix()),
                   instance.getNote().cStr()});
  }
  if (shown > 0) text += "\n" + instances.text();
  for (auto note : fleet.getNotes()) text += "waiting: " + one_line(note, std::string::npos) + "\n";
  return text;
}

nlohmann::json to_json(wire::FleetView::Reader fleet) {
  auto types = nlohmann::json::array(), instances = nlohmann::json::array(), notes = nlohmann::json::array();
  for (auto type : fleet.getTypes()) {
    types.push_back({{"type", type.getName().cStr()},
                     {"engine", type.getEngine().cStr()},
                     {"nodes", type.getNodes()},
                     {"least", type.getLeast()},
                     {"most", type.getMost()},
                     {"resources", to_json(type.getResources())}});
  }
  for (auto instance : fleet.getInstances()) {
    instances.push_back({{"name", instance.getName().cStr()},
                         {"type", instance.getType().cStr()},
                         {"engine", instance.getEngine().cStr()},
                         {"state", instance.getPhase().cStr()},
                         {"since", instance.getSinceUnix()},
                         {"note", instance.getNote().cStr()}});
  }
  for (auto note : fleet.getNotes()) notes.push_back(note.cStr());
  return {{"types", types}, {"instances", instances}, {"waits", notes}};
}

nlohmann::json node_to_json(wire::InstanceView::Reader instance) {
  return {{"node", 0},
          {"name", instance.getName().cStr()},
          {"alive", false},
          {"address", ""},
          {"host", ""},
          {"pid", 0},
          {"total", to_json(instance.getTotal())},
          {"free", nlohmann::json::object()},
          {"actors", 0},
          {"joined", 0},
          {"reason", std::string(instance.getPhase().cStr()) + ": " + instance.getNote().cStr()}};
}

}  // namespace troupe::tools
