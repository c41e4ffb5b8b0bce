// Addresses for programs whose processes connect to each other, such as the ranks that torchrun starts.
//
//   troupe::ReservedPort port;
//   options.environment = {"MASTER_ADDR=" + troupe::node_address(), "MASTER_PORT=" + std::to_string(port.number())};
#pragma once

#include <cstdint>
#include <string>

#include "troupe/detail/library_abi.h"

namespace troupe {

// Returns the address at which other nodes reach the calling actor or function. It is the loopback address in
// a cluster on one machine. Thread-safe.
std::string node_address();

// A free TCP port that no other ReservedPort on this machine gets while this object lives. The port is not
// bound, so any program can listen on it. It is below the kernel's default range for outgoing connections.
//
// The caller owns the object, and any thread may read it.
class ReservedPort {
 public:
  ReservedPort();  // Throws Unavailable if no port is free.
  ~ReservedPort();
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;

  std::uint16_t number() const { return number_; }
  // Returns whether a program could listen on the port now. Closed connections can block it for a minute.
  bool is_free() const;

 private:
  int claim_ = -1;
  std::uint16_t number_ = 0;
};

}  // namespace troupe
