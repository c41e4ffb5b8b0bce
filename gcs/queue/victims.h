// Who must leave so that a gang fits. Internal to gcs/queue.
#pragma once

#include "gcs/queue/capacity.h"

namespace troupe::gcs::queue {

struct Victims {
  std::vector<Gang*> gangs;
  std::vector<NodeId> nodes;  // where the gang will be, for each bundle
};

// The cheapest of the candidates that suffice: lowest priority, then least work lost. None: all of them
// together would not do, and nobody need leave.
std::optional<Victims> choose_victims(const Capacity& free, const Shape& shape,
                                      const std::vector<Gang*>& candidates, Time now);

}  // namespace troupe::gcs::queue
