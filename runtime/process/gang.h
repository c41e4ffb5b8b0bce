// A process's requests for gangs, and their updates. They are plain data.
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

// The position of an actor in a gang.
struct GangSeat {
  GangId gang;               // It is empty for an actor outside of any gang.
  std::uint32_t bundle = 0;  // Counted from 1. With 0, any bundle is used.
  bool elsewhere = false;    // The actor may run on any node if the gang is full.

  bool operator==(const GangSeat&) const = default;
};

struct GangRequest {
  enum class Strategy : std::uint8_t { pack, spread, strict_pack, strict_spread };

  GangId gang;                                               // The process chooses the ID.
  std::vector<std::pair<Resources, std::uint32_t>> bundles;  // Runs of equal bundles, with their counts.
  Strategy strategy = Strategy::pack;
  std::string name, queue;
  std::int32_t priority = 0;
  std::int64_t estimate_ms = 0;           // It is 0 if unknown.
  std::optional<std::int64_t> notice_ms;  // If it is set, the gang is preemptible with this grace period.
  ActorId owner;                          // The gang ends with this actor, or else with the process.
  bool detached = false, get_or_create = false, ends_with_actors = false;
  TopologyRequest topology = {};
  std::vector<std::string> excluded_nodes = {};
};

struct GangUpdate {
  GangId gang;
  bool placed = false;
  std::uint32_t epoch = 0;               // The number of times that it has been placed.
  std::vector<std::string> nodes;        // The node of each bundle.
  std::string waiting;                   // The reason why it is pending.
  std::shared_ptr<const Error> failure;  // It is set if the gang is infeasible.
};

}  // namespace troupe
