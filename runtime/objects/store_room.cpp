// Room: who waits for it, what goes to disk for it, in the order of the last use.
#include <fmt/core.h>

#include <algorithm>

#include "core/text/units.h"
#include "runtime/objects/store_core.h"

namespace troupe {
namespace {}  // namespace

Error StoreCore::full(std::uint64_t size, const std::string& why) const {
  Usage now = usage();
  return Error(
      ErrorKind::object_store_full,
      fmt::format("not enough space for an object of {} bytes on node {}: {} (memory: {} of {} in use, {} "
                  "being read; disk: {} of {} in use). Drop references, or increase the node's "
                  "--object-memory or --object-disk; `troupe memory` shows the stored objects",
                  size, to_string(node_), why, text::format_size(now.used), text::format_size(now.capacity),
                  text::format_size(now.pinned), text::format_size(now.spilled),
                  text::format_size(now.disk)));
}

void StoreCore::create(Process process, Ticket ticket, std::uint64_t size, Now until, Now now, Actions& out) {
  auto at = processes_.find(process);
  if (at == processes_.end() || at->second.dead) return;
  enqueue({Want::create, process, ticket, {}, size, until}, now, out);
}

void StoreCore::want_back(Object& object, Now until, Now now, Actions& out) {
  if (std::exchange(object.queued, true)) return;
  enqueue({Want::restore, 0, 0, object.id, object.size, until}, now, out);
}

void StoreCore::enqueue(Waiter waiter, Now now, Actions& out) {
  if (waiter.size > limits_.capacity || Extents::rounded(waiter.size) > limits_.capacity) {
    if (auto blank = take_overflow(waiter, now)) return grant(waiter, *blank, out);
    const char* why = limits_.overflow > 0
                          ? "it is larger than both the node's object memory and its free disk space"
                          : "it is larger than the node's object memory";
    return refuse(waiter, full(waiter.size, why), out);
  }
  if (waiters_.size() >= kMostWaiting) {
    return refuse(
        waiter,
        Error(ErrorKind::overloaded,
              fmt::format("the limit of {} pending requests for object memory was reached", kMostWaiting)),
        out);
  }
  waiters_.push_back(std::move(waiter));
  serve(now, out);
}

// The first in the queue is served first, so that a large one is not passed by small ones for ever.
void StoreCore::serve(Now now, Actions& out) {
  while (!waiters_.empty()) {
    std::uint64_t size = Extents::rounded(waiters_.front().size);
    auto blank = take(size);
    if (!blank && retry_retired()) continue;
    auto grant_first = [&](const Blank& taken) {
      Waiter waiter = std::move(waiters_.front());
      waiters_.pop_front();
      grant(waiter, taken, out);
    };
    if (blank) {
      stuck_since_ = -1;
      grant_first(*blank);
      continue;
    }
    std::uint64_t before = extents_.used();
    bool possible = make_room(size, now, out);
    if (extents_.used() < before) continue;  // copies of remote objects went at once
    Waiter& first = waiters_.front();
    if (spilling_ > 0) {
      first.pinned_since = -1;
      return;
    }
    for (auto& [number, process] : processes_) {
      if (process.blanks.empty() || process.dead || std::exchange(process.asked, true)) continue;
      out.push_back(GiveBack{number});
    }
    if (stuck_since_ < 0) stuck_since_ = now;
    if (auto in_file = now - stuck_since_ >= kOverflowDelay ? take_overflow(first, now) : std::nullopt) {
      grant_first(*in_file);
      continue;
    }
    // The readers may be the waiting process itself, so their end is not awaited forever.
    (possible ? first.full_since : first.pinned_since) = -1;
    Now& since = possible ? first.pinned_since : first.full_since;
    if (since < 0) since = now;
    if (now - since < (possible ? kPinnedTimeout : kDiskRetry)) return;  // what others drop now still comes
    Waiter waiter = std::move(waiters_.front());
    waiters_.pop_front();
    refuse(waiter, full(waiter.size, "both the object memory and the disk space for spilling are full"), out);
  }
}

std::optional<StoreCore::Blank> StoreCore::take_overflow(const Waiter& waiter, Now now) {
  if (limits_.overflow == 0 || waiter.size > limits_.overflow || free_slots_.empty()) return std::nullopt;
  std::uint64_t size = Extents::rounded(waiter.size);
  if (disk_ + size > limits_.disk || now - disk_failed_ < kDiskRetry) return std::nullopt;
  auto offset = overflow_.take(size);
  if (!offset) return std::nullopt;
  if (!table_.allocate_overflow(*offset, size)) {
    overflow_.free(*offset, size);
    disk_failed_ = now;
    return std::nullopt;
  }
  disk_ += size;
  Blank blank{free_slots_.back(), limits_.capacity + *offset, size, false};
  free_slots_.pop_back();
  table_.blank(blank.slot, blank.offset, blank.size);
  return blank;
}

bool StoreCore::make_room(std::uint64_t size, Now now, Actions& out) {
  bool disk_refused = false, spilled_any = false;
  std::size_t most = std::min<std::size_t>(lru_.size(), 4096);
  for (std::size_t i = 0; i < most; ++i) {
    bool enough = extents_.capacity() - extents_.used() + spilling_ >= size && !free_slots_.empty();
    if (enough && spilling_ > 0) break;
    if (spilled_any && extents_.largest() >= size) break;
    auto at = lru_.begin();
    Object& victim = *at->second;
    if (owns(victim) && (disk_ + victim.size > limits_.disk || now - disk_failed_ < kDiskRetry)) {
      disk_refused = true;
      touch(victim);
      continue;
    }
    if (!table_.seize(victim.slot)) {
      touch(victim);
      continue;
    }
    lru_.erase(at);
    victim.use = 0;
    if (!owns(victim)) {  // its home has it
      victim.state = State::remote;
      victim.in_memory = false;
      table_.clear(victim.slot);
      extents_.free(victim.offset, victim.extent);
      free_slots_.push_back(victim.slot);
      spilled_any = true;
      continue;
    }
    victim.state = State::spilling;
    spilling_ += victim.extent;
    disk_ += victim.size;
    ++on_disk_;
    out.push_back(Spill{victim.id, victim.offset, victim.size});
  }
  return !disk_refused;
}

void StoreCore::grant(const Waiter& waiter, const Blank& blank, Actions& out) {
  if (waiter.want == Want::create) {
    processes_.at(waiter.process).blanks.insert(blank.slot);
    blanks_[blank.slot] = {waiter.process, blank.offset, blank.size};
    blank_bytes_ += blank.size;
    out.push_back(Made{waiter.process, waiter.ticket, blank});
    return;
  }
  Object& object = *find(waiter.id);
  object.queued = false;
  object.in_memory = true;
  object.slot = blank.slot;
  object.offset = blank.offset;
  object.extent = blank.size;
  if (waiter.want == Want::reserve) {
    out.push_back(Reserved{waiter.id, blank});
    return;
  }
  object.state = State::restoring;
  out.push_back(Restore{waiter.id, blank.offset, object.size});
}

void StoreCore::refuse(const Waiter& waiter, const Error& why, Actions& out) {
  if (waiter.want == Want::create) {
    out.push_back(Failed{waiter.process, waiter.ticket, why});
    return;
  }
  Object* object = find(waiter.id);
  if (object == nullptr) return;
  object->queued = false;
  if (waiter.want == Want::reserve)
    out.push_back(Refused{waiter.id, why});
  else
    fail_getters(*object, why, out);
}

void StoreCore::spilled(const ObjectId& id, Result<void> done, Now now, Actions& out) {
  Object* object = find(id);
  if (object == nullptr || object->state != State::spilling) return;
  spilling_ -= object->extent;
  if (!done) {
    disk_ -= object->size;
    --on_disk_;
    disk_failed_ = now;
    object->state = State::memory;
    table_.give_back(object->slot);
    answer_getters(*object, out);
  } else {
    ++spills_;
    object->state = State::disk;
    object->in_memory = false;
    table_.clear(object->slot);
    extents_.free(object->offset, object->extent);
    free_slots_.push_back(object->slot);
    if (!object->getters.empty()) want_back(*object, object->getters.front().until, now, out);
    object = find(id);
  }
  if (object != nullptr) settle(*object, now, out);
  serve(now, out);
}

void StoreCore::restored(const ObjectId& id, Result<void> done, Now now, Actions& out) {
  Object* object = find(id);
  if (object == nullptr || object->state != State::restoring) return;
  if (!done) {
    object->state = State::disk;
    leave_memory(*object);
    fail_getters(*object, done.error(), out);
  } else {
    ++restores_;
    object->state = State::memory;
    disk_ -= object->size;
    --on_disk_;
    out.push_back(RemoveFile{id});
    table_.publish(object->slot, id, object->size);
    answer_getters(*object, out);
  }
  settle(*object, now, out);
  serve(now, out);
}

// ---- time ----

bool StoreCore::restless() const {
  return !waiters_.empty() || !dying_.empty() || !leases_.empty() || !lent_.empty() || !retired_.empty() ||
         !awaited_.empty() || !unborn_.empty();
}

void StoreCore::tick(Now now, Actions& out) {
  for (; !dying_.empty() && dying_.front().first <= now; dying_.pop_front())
    bury(dying_.front().second, now, out);
  for (; !leases_.empty() && leases_.front().first <= now; leases_.pop_front()) {
    auto at = transits_.find(leases_.front().second);
    if (at == transits_.end()) continue;
    Object* object = find(at->second);
    transits_.erase(at);
    if (object == nullptr) continue;
    --object->transits;
    settle(*object, now, out);
  }
  for (; !lent_.empty() && lent_.front().first <= now; lent_.pop_front()) {
    Retired one = lent_.front().second;
    release(one.slot, one.offset, one.extent);
  }
  retry_retired();
  for (std::size_t i = 0; i < waiters_.size();) {
    const Waiter& waiter = waiters_[i];
    // Who waits for an object to come back has a limit of its own; without one nobody needs it now.
    Object* wanted = waiter.want == Want::restore ? find(waiter.id) : nullptr;
    bool over = wanted != nullptr ? wanted->getters.empty() : waiter.until <= now;
    if (!over) {
      ++i;
      continue;
    }
    Waiter late = std::move(waiters_[i]);
    waiters_.erase(waiters_.begin() + static_cast<std::ptrdiff_t>(i));
    refuse(late, full(late.size, "the stored objects are in use, and no space was freed in time"), out);
  }
  for (auto at = awaited_.begin(); at != awaited_.end();) {
    const ObjectId& id = *at;
    Object* object = find(id);
    if (object != nullptr) {
      std::erase_if(object->getters, [&](const Getter& getter) {
        if (getter.until > now) return false;
        Error late(ErrorKind::deadline_exceeded,
                   fmt::format("object {} was not loaded into memory in time", to_string(id)));
        out.push_back(Failed{getter.process, getter.ticket, std::move(late)});
        return true;
      });
    }
    at = object == nullptr || object->getters.empty() ? awaited_.erase(at) : std::next(at);
  }
  std::vector<ObjectId> never;
  for (const auto& [id, unborn] : unborn_) {
    if (unborn.until <= now) never.push_back(id);
  }
  for (const ObjectId& id : never) never_born(id, out);
  serve(now, out);
}

}  // namespace troupe
