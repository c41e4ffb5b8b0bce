// Between wire types and the control store's plain ones.
#pragma once

#include "core/cluster/wire.h"
#include "core/protocol/cluster.capnp.h"
#include "core/protocol/common.capnp.h"
#include "gcs/control_store/types.h"

namespace troupe::gcs {

Resources read(capnp::List<wire::Amount>::Reader from);
NodeInfo read(wire::NodeInfo::Reader from);
JobInfo read(wire::JobInfo::Reader from);
std::shared_ptr<ActorSpec> read(wire::ActorSpec::Reader from);
std::shared_ptr<GangSpec> read(wire::Gang::Reader from);
std::vector<NodeFault> read(capnp::List<wire::NodeFault>::Reader from);

void write(wire::NodeInfo::Builder to, const NodeInfo& from);
void write(wire::JobInfo::Builder to, const JobInfo& from);
void write(wire::ActorSpec::Builder to, const ActorSpec& from);
void write(wire::ActorState::Builder to, const ActorState& from);
void write(wire::Gang::Builder to, const GangSpec& from);
void write(wire::GangState::Builder to, const GangState& from);
QueueTree read_queues(capnp::List<wire::Queue>::Reader from, Time half_life);
void write(wire::Queue::Builder to, const Queue& from);
void write(capnp::List<wire::NodeFault>::Builder to, const std::vector<NodeFault>& from);  // Of equal size.

inline wire::ActorPhase wire_phase(ActorPhase phase) { return static_cast<wire::ActorPhase>(phase); }
inline wire::Isolation wire_isolation(Isolation isolation) {
  return isolation == Isolation::light ? wire::Isolation::LIGHT : wire::Isolation::PROCESS;
}

inline std::string text(capnp::Text::Reader from) { return std::string(from.cStr(), from.size()); }
inline capnp::Text::Reader text(const std::string& from) {
  return capnp::Text::Reader(from.c_str(), from.size());
}

}  // namespace troupe::gcs
