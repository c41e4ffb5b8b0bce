// An operation as the communicator keeps it: what was asked for, its place in the order, who is told of its
// end.
#pragma once

#include <cstdint>

#include "runtime/group/launch_queue.h"
#include "runtime/group/operation.h"
#include "runtime/group/work.h"

namespace troupe {

struct Submission {
  Operation operation;
  Work work;
  std::uint64_t record = 0;    // of the flight recorder
  std::uint64_t sequence = 0;  // of collectives, or of messages to that peer, or from it
  bool joined = false;         // with the next one: the halves of a send_recv
  // Local submissions involve no other rank, and have no sequence number and no record.
  enum class Local : std::uint8_t { no, marker, self_copy };
  Local local = Local::no;
  LaunchQueue::Ticket ticket;
  bool is_on_stream = false;  // Work that uses its tensors may be queued on the GPU.
};

}  // namespace troupe
