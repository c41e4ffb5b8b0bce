// One of several addresses: "localhost" is ::1 too, where often nobody listens. Thread: the control thread.
#pragma once

#include <vector>

#include "core/auth/handshake.h"
#include "core/auth/token.h"
#include "core/control/address.h"
#include "core/control/loop.h"
#include "core/control/stream.h"

namespace troupe {

// The first that answers. There is one at least.
kj::Promise<kj::Own<SocketStream>> connect_to_any(ControlLoop& loop, std::vector<Address> addresses,
                                                  const Token& token, ServerKind server = ServerKind::daemon);

}  // namespace troupe
