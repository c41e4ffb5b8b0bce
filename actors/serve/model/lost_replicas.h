// What happens when the cluster loses a replica before it has done its work: another one takes over.
//
// Thread: any.
#pragma once

#include "actors/serve/model/worker.h"

namespace troupe::serve {

// A load or a test fails after it has lost this many replicas.
inline constexpr int kMaxLostReplicas = 3;

// Returns load(), which is called again if its replica is lost. Throws what the last call throws.
template <typename Load>
auto load_despite_losses(const Load& load) {
  for (int tries = 1;; ++tries) {
    try {
      return load();
    } catch (const ClusterFault& fault) {
      if (fault.kind() != ErrorKind::actor_died || tries == kMaxLostReplicas) throw;
    }
  }
}

}  // namespace troupe::serve
