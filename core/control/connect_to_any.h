// Tries several addresses, as "localhost" includes ::1, which often has no listener. Control thread only.
#pragma once

#include <vector>

#include "core/auth/handshake.h"
#include "core/auth/token.h"
#include "core/control/address.h"
#include "core/control/loop.h"
#include "core/control/stream.h"

namespace troupe {

// Returns the first connection that succeeds. `addresses` must not be empty.
kj::Promise<kj::Own<SocketStream>> connect_to_any(ControlLoop& loop, std::vector<Address> addresses,
                                                  const Token& token, ServerKind server = ServerKind::daemon);

}  // namespace troupe
