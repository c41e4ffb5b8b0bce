// Objects' ids and transits on the wire (core/protocol/objects.capnp).
#pragma once

#include <span>

#include "core/protocol/objects.capnp.h"
#include "runtime/objects/object_id.h"
#include "runtime/objects/object_range.h"
#include "runtime/objects/store_core.h"

namespace troupe {

inline void write_id(wire::ObjectId::Builder to, const ObjectId& id) {
  to.setCluster(id.cluster);
  to.setNode(id.node.value);
  to.setNumber(id.number);
}
inline ObjectId read_id(wire::ObjectId::Reader from) {
  return {from.getCluster(), {from.getNode()}, from.getNumber()};
}
inline void write_ids(capnp::List<wire::ObjectId>::Builder to, std::span<const ObjectId> ids) {
  for (unsigned i = 0; i < to.size(); ++i) write_id(to[i], ids[i]);
}
inline void write_ranges(capnp::List<wire::ObjectRange>::Builder to, std::span<const ObjectRange> ranges) {
  for (unsigned i = 0; i < to.size(); ++i) {
    write_id(to[i].initId(), ranges[i].id);
    to[i].setOffset(ranges[i].offset);
    to[i].setSize(ranges[i].size);
  }
}
inline void write_transit(wire::Transit::Builder to, const Transit& transit) {
  to.setNode(transit.node.value);
  to.setProcess(transit.process);
  to.setChannel(transit.channel);
  to.setNumber(transit.number);
}
inline Transit read_transit(wire::Transit::Reader from) {
  return {{from.getNode()}, from.getProcess(), from.getChannel(), from.getNumber()};
}

}  // namespace troupe
