// Takes over the batch jobs of release 0.2. Only the control thread may call these functions.
#pragma once

#include <kj/async.h>

namespace troupe::gcs {

class HeadState;

// Imports the table of that release's job manager, if the store has one. It must resolve before nodes can
// join. An unreadable table stays in the store, with a warning. It is rejected if the store is unavailable.
kj::Promise<void> migrate_jobs(HeadState& head);

}  // namespace troupe::gcs
