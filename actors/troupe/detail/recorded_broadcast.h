// A broadcast of an ActorPool, in the form in which the pool keeps it for its new actors.
#pragma once

#include <cstdint>
#include <vector>

#include "runtime/call/call_state.h"

namespace troupe::detail {

struct RecordedBroadcast {
  std::uint16_t method = 0;
  bool replaces_earlier = false;  // Earlier broadcasts of the method have no effect that outlasts this one.
  Writer arguments;
  Ref<CallState> (*make_state)(Lane& lane) = nullptr;  // Creates a state for the method's result.
  std::vector<Ref<CallState>> results;                 // The original calls, until one has succeeded.
};

}  // namespace troupe::detail
