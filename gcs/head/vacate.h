// Asks a draining node to move its objects to the nodes that refer to them. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include "core/auth/token.h"
#include "core/cluster/vacancy.h"
#include "core/control/loop.h"
#include "gcs/control_store/types.h"

namespace troupe::gcs {

// See OtherStore.vacate. The promise is rejected if the node does not respond in time.
kj::Promise<Vacancy> request_vacate(ControlLoop& loop, const Token& token, const NodeInfo& node,
                                    bool despite_holders);

}  // namespace troupe::gcs
