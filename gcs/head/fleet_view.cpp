// Describes the autoscaled nodes for `troupe status`.
#include <fmt/core.h>

#include "gcs/head/fleet.h"
#include "gcs/head/head_state.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {

void Fleet::view(wire::FleetView::Builder to) const {
  std::map<std::string, std::uint32_t> there;
  auto known = scaler_.instances();
  auto instances = to.initInstances(static_cast<unsigned>(known.size()));
  for (unsigned i = 0; i < instances.size(); ++i) {
    const Instance& from = *known[i];
    instances[i].setName(text(from.name));
    instances[i].setType(text(from.type));
    instances[i].setEngine(text(from.engine));
    bool is_starting = from.phase < InstancePhase::joined;
    bool is_there = is_starting && head_.core().node_named(from.name);  // It has joined since the last poll.
    instances[i].setPhase(to_string(is_there ? InstancePhase::joined : from.phase));
    instances[i].setSinceUnix(from.since / 1000);
    std::string note = scaler_.describe(from);
    if (auto at = held_.find(from.name);
        at != held_.end() && at->second != 0 && from.phase == InstancePhase::leaving)
      note += fmt::format("; stores {} objects that are still referenced", at->second);
    instances[i].setNote(text(note));
    if (const NodeType* type = scaler_.type(from.type))
      write_amounts([&](unsigned n) { return instances[i].initTotal(n); }, type->resources);
    there[from.type] += from.phase != InstancePhase::gone;
  }
  auto types = to.initTypes(static_cast<unsigned>(scaler_.types().size()));
  for (unsigned i = 0; i < types.size(); ++i) {
    const NodeType& from = scaler_.types()[i];
    types[i].setName(text(from.name));
    types[i].setEngine(text(from.engine));
    write_amounts([&](unsigned n) { return types[i].initResources(n); }, from.resources);
    types[i].setLeast(from.min);
    types[i].setMost(from.max);
    types[i].setNodes(there[from.name]);
  }
  std::vector<std::string> notes = scaler_.notes(head_.now());
  for (const auto& [name, engine] : engines_) {
    if (!engine.problem.empty())
      notes.push_back(fmt::format("provider {} is not responding: {}", name, engine.problem));
  }
  auto list = to.initNotes(static_cast<unsigned>(notes.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, text(notes[i]));
}

}  // namespace troupe::gcs
