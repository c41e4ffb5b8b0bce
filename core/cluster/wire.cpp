#include "core/cluster/wire.h"

namespace troupe {

void write_endpoint(wire::Endpoint::Builder to, const Endpoint& from) {
  to.setProcess(from.process.value);
  to.setNode(from.node.value);
  to.setHostId(from.host_id.c_str());
  to.setUnixPath(from.unix_path.c_str());
  to.setTcpHost(from.tcp_host.c_str());
  to.setTcpPort(from.tcp_port);
  to.setLane(from.lane);
  to.setPid(from.pid);
}

Endpoint read_endpoint(wire::Endpoint::Reader from) {
  Endpoint out;
  out.process = {from.getProcess()};
  out.lane = from.getLane();
  out.node = {from.getNode()};
  out.host_id = from.getHostId().cStr();
  out.unix_path = from.getUnixPath().cStr();
  out.tcp_host = from.getTcpHost().cStr();
  out.tcp_port = from.getTcpPort();
  out.pid = from.getPid();
  out.key = from.getKey().cStr();
  out.is_foreign = from.getForeign();
  return out;
}

void write_durability(wire::Durability::Builder to, const Durability& from) {
  to.setPlace(static_cast<wire::JournalPlace>(from.place));
  if (!from.path.empty()) to.setPath(from.path.c_str());
  to.setKey(from.key);
  to.setSnapshotCalls(from.snapshot_calls);
  to.setSnapshotMs(from.snapshot_ms);
  to.setSnapshotBytes(from.snapshot_bytes);
  to.setJournalLimit(from.journal_limit);
  to.setIsPlaceDefault(from.is_place_default);
}

void write_partitioning(wire::KeyPartitioning::Builder to, const KeyPartitioning& from) {
  to.setService(from.service.c_str());
  to.setCount(from.count);
  to.setIndex(from.index);
  to.setUnloadMs(from.unload_ms);
}

KeyPartitioning read_partitioning(wire::ActorOptions::Reader options) {
  if (!options.hasPartitioning()) return {};
  auto from = options.getPartitioning();
  return {from.getService().cStr(), from.getCount(), from.getIndex(), from.getUnloadMs()};
}

void write_pending_messages(wire::PendingMessages::Builder to, const PendingMessages& from) {
  auto write_ids = [](capnp::List<std::uint64_t>::Builder list, const std::set<ActorId>& ids) {
    for (unsigned i = 0; ActorId id : ids) list.set(i++, id.value);
  };
  write_ids(to.initUnsent(static_cast<unsigned>(from.unsent.size())), from.unsent);
  write_ids(to.initUnconfirmed(static_cast<unsigned>(from.unconfirmed.size())), from.unconfirmed);
  to.setCalls(from.calls);
  to.setBytes(from.bytes);
}

PendingMessages read_pending_messages(wire::PendingMessages::Reader from) {
  PendingMessages out{.calls = from.getCalls(), .bytes = from.getBytes()};
  for (std::uint64_t id : from.getUnsent()) out.unsent.insert(ActorId{id});
  for (std::uint64_t id : from.getUnconfirmed()) out.unconfirmed.insert(ActorId{id});
  return out;
}

Durability read_durability(wire::Durability::Reader from) {
  Durability out;
  out.place = static_cast<Durability::Place>(from.getPlace());
  out.path = from.getPath().cStr();
  out.key = from.getKey();
  out.snapshot_calls = from.getSnapshotCalls();
  out.snapshot_ms = from.getSnapshotMs();
  out.snapshot_bytes = from.getSnapshotBytes();
  out.journal_limit = from.getJournalLimit();
  out.is_place_default = from.getIsPlaceDefault();
  return out;
}

void write_topology(wire::TopologyRequest::Builder to, const TopologyRequest& from) {
  to.setRequired(from.required.c_str());
  to.setPreferred(from.preferred.c_str());
  to.setWaitMs(from.wait_ms);
}

TopologyRequest read_topology(wire::TopologyRequest::Reader from) {
  return {from.getRequired().cStr(), from.getPreferred().cStr(), from.getWaitMs()};
}

std::vector<std::string> read_texts(capnp::List<capnp::Text>::Reader from) {
  std::vector<std::string> texts;
  for (auto one : from) texts.emplace_back(one.cStr(), one.size());
  return texts;
}

void write_texts(capnp::List<capnp::Text>::Builder to, const std::vector<std::string>& from) {
  for (unsigned i = 0; i < to.size(); ++i) to.set(i, {from[i].c_str(), from[i].size()});
}

Resources read_resources(capnp::List<wire::Amount>::Reader from) {
  Resources out;
  for (auto amount : from) out.set_units(amount.getName().cStr(), amount.getUnits());
  return out;
}

}  // namespace troupe
