// Gangs as a process asks for them: plain data.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/base/ids.h"
#include "core/base/resources.h"
#include "core/cluster/topology_request.h"

namespace troupe {

// Where in a gang an actor belongs.
struct GangSeat {
  GangId gang;               // none: it is in no gang
  std::uint32_t bundle = 0;  // from 1; 0: any
  bool elsewhere = false;    // on any node, when the gang has no room for it
};

struct GangRequest {
  enum class Strategy : std::uint8_t { pack, spread, strict_pack, strict_spread };

  GangId gang;                                               // chosen by the process
  std::vector<std::pair<Resources, std::uint32_t>> bundles;  // so many alike, one after the other
  Strategy strategy = Strategy::pack;
  std::string name, queue;
  std::int32_t priority = 0;
  std::int64_t estimate_ms = 0;           // 0: nobody knows
  std::optional<std::int64_t> notice_ms;  // may be preempted, and what its actors need to save their work
  ActorId owner;                          // it ends with this one; none: with the process
  bool detached = false, get_or_create = false, ends_with_actors = false;
  TopologyRequest topology = {};
  std::vector<std::string> excluded_nodes = {};
};

struct GangUpdate {
  GangId gang;
  bool placed = false;
  std::uint32_t epoch = 0;               // how often it has been placed
  std::vector<std::string> nodes;        // of each bundle
  std::string waiting;                   // why it waits
  std::shared_ptr<const Error> failure;  // it fits nowhere
};

}  // namespace troupe
