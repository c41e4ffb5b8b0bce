// The first start of a head whose state was restored from a backup. Thread: the control thread.
#pragma once

#include <kj/async.h>

namespace troupe::gcs {

class HeadState;

// Records the event, and restarts the durable actors whose journals are in the store. Resolves when that is
// durable. It does nothing for any other start.
kj::Promise<void> adopt_restored_state(HeadState& head);

}  // namespace troupe::gcs
