// Sends the head's orders about tasks to their nodes. Only the control thread may call these functions.
//
// An order for a node that is not connected is dropped, because the control store compares the node's tasks
// with its own when the node joins.
#pragma once

#include "core/protocol/jobs.capnp.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {

// The job table must expect the task.
void write_task(wire::Task::Builder to, const HeadState& head, const TaskKey& task);
void send_order(HeadState& head, const RunTask& order);
void send_order(HeadState& head, const LimitTask& order);
void send_order(HeadState& head, const StopTask& order);

}  // namespace troupe::gcs
