// Sends one HTTP request to a server on this machine, on a connection of its own. Closing that connection is
// the way to cancel a generation in all engines.
//
// Thread: any. Errors are reported in EnginePart.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "actors/serve/engine/engine.h"

namespace troupe::serve {

struct EngineAddress {
  std::uint16_t port = 0;  // On 127.0.0.1.
  std::string socket{};    // If it is set, this Unix socket is used instead.
};

std::unique_ptr<EngineCall> start_http_call(const EngineAddress& address, const EngineRequest& request);

}  // namespace troupe::serve
