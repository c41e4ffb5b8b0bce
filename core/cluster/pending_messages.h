// The calls and one-way messages that would be lost if their senders exited now. Plain values.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "core/base/ids.h"

namespace troupe {

struct PendingMessages {
  std::set<ActorId> unsent;            // These actors have not been sent some messages yet.
  std::set<ActorId> unconfirmed;       // These durable actors have yet to run some that they were sent.
  std::string loss = {};               // It describes messages that are lost already, if there are any.
  std::uint64_t calls = 0, bytes = 0;  // These amounts fall while the receivers make progress.

  bool is_settled() const { return unsent.empty() && unconfirmed.empty(); }
  void add(const PendingMessages& more) {
    unsent.insert(more.unsent.begin(), more.unsent.end());
    unconfirmed.insert(more.unconfirmed.begin(), more.unconfirmed.end());
    calls += more.calls;
    bytes += more.bytes;
    if (loss.empty()) loss = more.loss;
  }
  template <class Predicate>
  void drop_receivers_if(Predicate predicate) {
    std::erase_if(unsent, predicate);
    std::erase_if(unconfirmed, predicate);
  }
};

}  // namespace troupe
