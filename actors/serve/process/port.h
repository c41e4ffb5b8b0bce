// The TCP port of an engine.
//
// Owner: the engine's worker. Thread: any. Errors: Failure.
#pragma once

#include <cstdint>

#include "troupe/network.h"

namespace troupe::serve {

// An engine may load for minutes before it listens, so its port is reserved while this object exists.
class EnginePort {
 public:
  std::uint16_t number() const { return port_.number(); }
  // Returns whether a process listens on it at an address other than loopback.
  bool is_exposed() const;

 private:
  ReservedPort port_;
};

}  // namespace troupe::serve
