// Tells the head when a worker is between two pieces of work, and learns whether the worker must give way
// (docs/design/policy.md).
//
// A process has at most one worker with a reservation. Any thread may call these functions.
#pragma once

#include "core/base/ids.h"

namespace troupe::detail {

void report_boundary(ActorId worker, bool with_gang, bool waits);  // It never waits long for the answer.
bool must_give_way();                                              // Returns whether an answer has said so.

}  // namespace troupe::detail
