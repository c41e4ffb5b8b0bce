// Writes the journals in the store. All writes that wait form one batch, and so share one sync. Only one such
// batch is in the store's queue at a time, so the head's own records never wait for more than one.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <deque>
#include <functional>
#include <vector>

#include "core/base/ids.h"
#include "gcs/head/journal_blobs.h"

namespace troupe::gcs {

class JournalWrites {
 public:
  using IsWanted = std::function<bool()>;

  explicit JournalWrites(HeadState& head) : head_(head) {}

  // Writes take effect in the order of these calls. `is_wanted` is asked when the write enters the store's
  // queue, because the writer may have been replaced while it waited. The promises reject with unavailable,
  // after which the write may still have taken effect.
  kj::Promise<void> add(ActorId actor, std::vector<JournalField> fields, IsWanted is_wanted);
  // Removes all other fields in the same write, and then their blobs.
  kj::Promise<void> replace(ActorId actor, std::vector<JournalField> fields, IsWanted is_wanted);

 private:
  struct Waiting {
    Batch batch;
    IsWanted is_wanted;
    kj::Own<kj::PromiseFulfiller<void>> done;
  };
  kj::Promise<void> enqueue(ActorId actor, Batch batch, std::vector<JournalField>& fields,
                            IsWanted is_wanted);
  void write_batch();

  HeadState& head_;
  std::deque<Waiting> waiting_;
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> writing_;
};

}  // namespace troupe::gcs
