// Chooses the gangs to preempt so that another gang fits. Internal to gcs/queue.
#pragma once

#include "gcs/queue/capacity.h"

namespace troupe::gcs::queue {

struct Victims {
  std::vector<Gang*> gangs;
  std::vector<NodeId> nodes;  // The node for each bundle of the waiting gang.
};

// Returns the cheapest sufficient set of candidates, by lowest priority and then by least lost work. Returns
// nothing if even all candidates together would not suffice.
std::optional<Victims> choose_victims(const Capacity& free, const Shape& shape,
                                      const std::vector<Gang*>& candidates, Time now);

}  // namespace troupe::gcs::queue
