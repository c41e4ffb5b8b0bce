// Asks a durable actor for its last snapshot before an upgrade. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include "gcs/control_store/actions.h"

namespace troupe::gcs {

class HeadState;

// Applies HandedOver with the worker's response. While the worker is not connected, it repeats the request
// for as long as the control store wants it.
kj::Promise<void> request_hand_over(HeadState& head, HandOver hand_over);

}  // namespace troupe::gcs
