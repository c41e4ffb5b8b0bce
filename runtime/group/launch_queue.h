// LaunchQueue orders the operations of all communicators that use one GPU in this process. NCCL can deadlock
// unless all ranks launch their operations in the same order, so they are launched in call order.
//
// An operation takes a ticket when it is called. It may start when no earlier ticket of another communicator
// is left; each communicator orders its own operations. The communicators may have separate streams, so the
// queue also remembers which memory the launched operations use. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>

#include "runtime/group/operation.h"

namespace troupe {

class LaunchQueue {
 public:
  // A default-constructed ticket is always next. Destroying a ticket removes it from the queue.
  class Ticket {
   public:
    bool is_next() const { return wait_for({}); }
    bool wait_for(std::chrono::nanoseconds timeout) const;
    // Lets later tickets start. The operation's tensors count as in use until the ticket is destroyed.
    void record_launch(const Operation& operation, const StreamFence& finished);
    // Returns the launched work of other communicators that writes what this operation uses, or reads what it
    // writes.
    StreamFence conflicting_work(const Operation& operation) const;

   private:
    friend class LaunchQueue;
    struct Place {
      LaunchQueue& queue;
      std::uint64_t number;
      const void* communicator;
    };
    struct GiveUp {
      void operator()(Place* place) const;
    };
    std::unique_ptr<Place, GiveUp> place_;
  };

  // The queue lives until the process exits.
  static LaunchQueue& of(int device);

  Ticket take_ticket(const void* communicator);
  bool has_tickets_of_others(const void* communicator) const;

 private:
  struct Launch {
    const void* communicator;
    Tensor in, out;
    StreamFence finished;
  };
  bool is_next(std::uint64_t number) const;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::uint64_t, const void*> tickets_;
  std::map<std::uint64_t, Launch> launches_;
  std::uint64_t last_number_ = 0;
};

}  // namespace troupe
