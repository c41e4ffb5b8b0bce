// The TCP port of an engine.
//
// Owner: the engine's worker. Thread: any. Errors: Failure.
#pragma once

#include <cstdint>

namespace troupe::serve {

// A port that is free now, and that no other engine on this machine gets while this object exists. It is
// below the range from which the kernel assigns ports, because an engine may load for minutes before it
// listens.
class EnginePort {
 public:
  EnginePort();
  ~EnginePort();
  EnginePort(const EnginePort&) = delete;
  EnginePort& operator=(const EnginePort&) = delete;

  std::uint16_t number() const { return number_; }
  // Returns whether a process listens on it at an address other than loopback.
  bool is_exposed() const;

 private:
  std::uint16_t number_ = 0;
  int claim_ = -1;
};

}  // namespace troupe::serve
