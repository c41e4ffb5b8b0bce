// What would be left of the cluster and of the queues' limits if only certain holders kept their resources.
//
// Owner: one analysis, during which the control store must not change. Thread: the owner's. Errors: none.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

// An actor that has resources, or a placed gang.
struct Holder {
  std::uint64_t id = 0;
  Resources held;  // Without the CPUs that it has lent.
  const ActorRecord* actor = nullptr;
  const GangRecord* gang = nullptr;
};

std::vector<Holder> holders_of(const ControlStore& core);

// Why a request cannot be granted.
struct Shortage {
  Resources lacking;
  std::string limited_queue;  // It is empty if the nodes or the bundles lack the resources.
  std::vector<std::uint64_t> holders;
  bool is_of_user = false;  // The limit is the one for each user.
};

class Leftovers {
 public:
  Leftovers(const ControlStore& core, std::vector<const Holder*> staying, Time now);

  // Both return nothing if these holders do not stand in the way of the waiting request.
  std::optional<Shortage> shortage_of(const GangRecord& gang) const;
  std::optional<Shortage> shortage_of(const ActorRecord& actor) const;

 private:
  std::optional<Shortage> shortage_at_limit(const Demand& demand) const;
  // `wanted` is one resource, whose limit it checks for the whole queue, or for the user with this login.
  std::optional<Shortage> shortage_in(const Queue& queue, const std::string* login, const Resources& wanted,
                                      std::int64_t limit) const;
  std::optional<Shortage> shortage_on_nodes(const GangSpec& gang) const;
  // Returns whether the actor fits into a bundle or a lender, beside the holders that `is_inside` accepts.
  template <class IsInside>
  bool fits_inside(NodeSlots slots, const Resources& wanted, IsInside is_inside, Shortage& shortage) const;
  bool fits_in_reservation(const ActorRecord& actor, Shortage& shortage) const;

  const ControlStore& core_;
  std::vector<const Holder*> staying_;
  EmptyCluster cluster_;
};

}  // namespace troupe::gcs
