// Converts the records of this directory to and from messages. Thread-safe.
#pragma once

#include "core/base/resources.h"
#include "core/cluster/durability.h"
#include "core/cluster/pending_messages.h"
#include "core/cluster/records.h"
#include "core/cluster/topology_request.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

void write_endpoint(wire::Endpoint::Builder to, const Endpoint& from);
Endpoint read_endpoint(wire::Endpoint::Reader from);
void write_durability(wire::Durability::Builder to, const Durability& from);
Durability read_durability(wire::Durability::Reader from);
void write_partitioning(wire::KeyPartitioning::Builder to, const KeyPartitioning& from);
KeyPartitioning read_partitioning(wire::ActorOptions::Reader options);
void write_pending_messages(wire::PendingMessages::Builder to,
                            const PendingMessages& from);  // Without its loss.
PendingMessages read_pending_messages(wire::PendingMessages::Reader from);
void write_topology(wire::TopologyRequest::Builder to, const TopologyRequest& from);
TopologyRequest read_topology(wire::TopologyRequest::Reader from);
Resources read_resources(capnp::List<wire::Amount>::Reader from);

std::vector<std::string> read_texts(capnp::List<capnp::Text>::Reader from);
// The list must have the size of `from`.
void write_texts(capnp::List<capnp::Text>::Builder to, const std::vector<std::string>& from);

// `init(size)` creates the list.
template <class Init>
void write_amounts(Init&& init, const Resources& from) {
  auto list = init(static_cast<unsigned>(from.all().size()));
  unsigned i = 0;
  for (const auto& [name, units] : from.all()) {
    list[i].setName(name.c_str());
    list[i++].setUnits(units);
  }
}

}  // namespace troupe
