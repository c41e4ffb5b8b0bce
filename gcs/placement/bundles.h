// Tracks the bundles that gangs hold on nodes, and their use by actors. Pure; only Placement uses it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/base/ids.h"
#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

inline constexpr std::uint32_t kAnyBundle = ~std::uint32_t{0};

// The position of an actor in a gang.
struct Seat {
  GangId gang;  // It is empty for an actor outside of any gang.
  std::uint32_t bundle = kAnyBundle;
  bool elsewhere = false;  // The actor may run on any node if the gang is full.
  bool queued = false;     // The scheduler decides when and on which node.
  auto operator<=>(const Seat&) const = default;
};

// The resources that one bundle holds.
struct Part {
  NodeId node;
  GpuSlots gpus;
  bool operator==(const Part&) const = default;
};

class Bundles {
 public:
  void add(GangId id, std::vector<Resources> bundles);  // The gang holds no resources yet.
  void remove(GangId id) { gangs_.erase(id); }
  void open(GangId id, const std::vector<Part>& parts);  // Lets actors be placed in the gang.
  void close(GangId id);                                 // Admits no more actors.
  // Precondition: no actor is in that bundle.
  void move(GangId id, std::uint32_t bundle, NodeId node, bool opens);
  // Removes the parts, which the caller returns to their nodes. Precondition: the gang has no actors.
  std::vector<Part> leave(GangId id);

  const std::vector<Resources>* wanted(GangId id) const;  // Returns null for an unknown gang.
  std::uint32_t live(GangId id) const;                    // Returns the number of its actors.

  // Returns the bundle for an actor, or kAnyBundle if none has enough capacity. With `node`, it must be
  // there.
  std::uint32_t choose(const Seat& seat, const Resources& wanted, std::optional<NodeId> node) const;
  bool could_hold(const Seat& seat, const Resources& wanted) const;  // Assumes that the gang is empty.
  GpuSlots take(GangId id, std::uint32_t bundle, const Resources& wanted);
  bool claim(GangId id, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus);
  void give_back(GangId id, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus);
  // CPUs, as in node_slots.h.
  void lend_cpu(GangId id, std::uint32_t bundle, std::int64_t units);
  void take_cpu_back(GangId id, std::uint32_t bundle, std::int64_t units);

  const std::vector<Part>* parts(GangId id) const;  // It is empty while the gang is pending.
  const Part* part(GangId id, std::uint32_t bundle) const;
  const NodeSlots* slots(GangId id, std::uint32_t bundle) const;
  std::string check() const;

 private:
  struct Gang {
    std::vector<Resources> wanted;
    std::vector<Part> parts;
    std::vector<NodeSlots> slots;  // One for each part.
    std::uint32_t live = 0;
    bool is_open = false;
  };
  const Gang* find(GangId id) const;
  NodeSlots* slots(GangId id, std::uint32_t bundle);

  std::unordered_map<GangId, Gang> gangs_;
};

}  // namespace troupe::gcs
