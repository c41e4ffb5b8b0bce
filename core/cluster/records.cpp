#include "core/cluster/records.h"

namespace troupe {

const char* to_string(ActorPhase phase) {
  constexpr const char* kNames[] = {"pending", "starting", "alive", "restarting", "dead"};
  return kNames[static_cast<int>(phase)];
}

}  // namespace troupe
