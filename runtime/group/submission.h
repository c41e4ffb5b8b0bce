// The communicator's record of an operation: the request, its sequence number, and its completion handle.
#pragma once

#include <cstdint>

#include "runtime/group/collective_stream.h"
#include "runtime/group/launch_queue.h"
#include "runtime/group/operation.h"
#include "runtime/group/work.h"

namespace troupe {

struct Submission {
  Operation operation;
  Work work;
  std::uint64_t record = 0;    // Its entry in the flight recorder.
  std::uint64_t sequence = 0;  // Among the collectives, or the messages to or from its peer.
  std::uint64_t exchange = 0;  // A number that the two halves of a send_recv share, or 0.
  // Local submissions involve no other rank, and have no sequence number and no record.
  enum class Local : std::uint8_t { no, marker, self_copy };
  Local local = Local::no;
  LaunchQueue::Ticket ticket;
  bool is_on_stream = false;  // Work that uses its tensors may be queued on the GPU.

  // Makes the stream wait for the caller's work, and for the other communicators that use the same elements.
  void wait_for_inputs(const CollectiveStream& stream) {
    stream.wait_for(operation.producer);
    stream.wait_for(ticket.conflicting_work(operation));
    is_on_stream = true;
  }
};

}  // namespace troupe
