#include "gcs/head/journal_writes.h"

#include <fmt/core.h>

#include "gcs/head/head_state.h"

namespace troupe::gcs {

kj::Promise<void> JournalWrites::add(ActorId actor, std::vector<JournalField> fields, IsWanted is_wanted) {
  return enqueue(actor, {}, fields, std::move(is_wanted));
}

kj::Promise<void> JournalWrites::replace(ActorId actor, std::vector<JournalField> fields,
                                         IsWanted is_wanted) {
  Batch erase_all{{StoreTable::journals, fmt::format("{}/", actor.value), std::nullopt}};
  auto written = enqueue(actor, std::move(erase_all), fields, std::move(is_wanted));
  return written.then(
      [this, actor, fields = std::move(fields)] { head_.journal_blobs().release_all_but(actor, fields); });
}

// It moves the values out of the fields.
kj::Promise<void> JournalWrites::enqueue(ActorId actor, Batch batch, std::vector<JournalField>& fields,
                                         IsWanted is_wanted) {
  for (JournalField& field : fields) {
    batch.push_back({StoreTable::journals, fmt::format("{}/{}", actor.value, field.entry.key),
                     std::exchange(field.entry.value, "")});
  }
  auto [written, fulfiller] = kj::newPromiseAndFulfiller<void>();
  waiting_.push_back({std::move(batch), std::move(is_wanted), kj::mv(fulfiller)});
  write_batch();
  return kj::mv(written);
}

void JournalWrites::write_batch() {
  constexpr std::size_t kMaxBatchBytes = 1 << 20;
  if (!writing_.empty()) return;
  Batch batch;
  for (std::size_t size = 0; !waiting_.empty() && size < kMaxBatchBytes; waiting_.pop_front()) {
    Waiting& next = waiting_.front();
    if (!next.is_wanted()) {
      next.done->reject(kj_exception(Error(ErrorKind::unavailable, "the journal's writer has changed")));
      continue;
    }
    for (Write& write : next.batch) {
      size += write.key.size() + (write.value ? write.value->size() : 0);
      batch.push_back(std::move(write));
    }
    writing_.push_back(kj::mv(next.done));
  }
  if (writing_.empty()) return;
  head_.writable_store().write(std::move(batch), [this, alive = head_.weak_from_this()](Result<void> result) {
    if (alive.expired() || head_.closed()) return;
    for (auto& done : std::exchange(writing_, {})) {
      if (result)
        done->fulfill();
      else if (head_.store().fenced())
        done->reject(replaced_head(head_.store()));
      else
        done->reject(kj_exception(Error(ErrorKind::unavailable, result.error().message)));
    }
    write_batch();
  });
}

}  // namespace troupe::gcs
