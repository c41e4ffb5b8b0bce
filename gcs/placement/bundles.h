// The places that gangs hold on nodes, and what their actors have taken of them. Pure; used by Placement
// only.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/base/ids.h"
#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

inline constexpr std::uint32_t kAnyBundle = ~std::uint32_t{0};

// Where in a gang an actor belongs.
struct Seat {
  GangId gang;  // none: it is in no gang
  std::uint32_t bundle = kAnyBundle;
  bool elsewhere = false;  // on any node, when the gang has no room for it
  bool queued = false;     // which node that is, and when, is the scheduler's decision
  auto operator<=>(const Seat&) const = default;
};

// What one bundle holds.
struct Part {
  NodeId node;
  GpuSlots gpus;
  bool operator==(const Part&) const = default;
};

class Bundles {
 public:
  void add(GangId id, std::vector<Resources> bundles);  // holds nothing yet
  void remove(GangId id) { gangs_.erase(id); }
  void open(GangId id, const std::vector<Part>& parts);  // its actors may come
  void close(GangId id);                                 // no others may
  // Precondition: no actor is in that bundle.
  void move(GangId id, std::uint32_t bundle, NodeId node, bool opens);
  // Forgets the parts, which the caller gives back to their nodes. Precondition: nobody is in it.
  std::vector<Part> leave(GangId id);

  const std::vector<Resources>* wanted(GangId id) const;  // none: it is not known
  std::uint32_t live(GangId id) const;                    // actors in it

  // For an actor. The bundle, or kAnyBundle: there is no room.
  std::uint32_t choose(const Seat& seat, const Resources& wanted) const;
  bool could_hold(const Seat& seat, const Resources& wanted) const;  // if nobody else were in it
  GpuSlots take(GangId id, std::uint32_t bundle, const Resources& wanted);
  bool claim(GangId id, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus);
  void give_back(GangId id, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus);
  // CPUs, as in node_slots.h.
  void lend_cpu(GangId id, std::uint32_t bundle, std::int64_t units);
  void take_cpu_back(GangId id, std::uint32_t bundle, std::int64_t units);

  const std::vector<Part>* parts(GangId id) const;  // empty while it waits
  const Part* part(GangId id, std::uint32_t bundle) const;
  const NodeSlots* slots(GangId id, std::uint32_t bundle) const;
  std::string check() const;

 private:
  struct Gang {
    std::vector<Resources> wanted;
    std::vector<Part> parts;
    std::vector<NodeSlots> slots;  // of each part
    std::uint32_t live = 0;
    bool is_open = false;
  };
  const Gang* find(GangId id) const;
  NodeSlots* slots(GangId id, std::uint32_t bundle);

  std::unordered_map<GangId, Gang> gangs_;
};

}  // namespace troupe::gcs
