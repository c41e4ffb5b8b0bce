#include "runtime/waits/thread_waits.h"

#include <unistd.h>

#include <atomic>
#include <thread>
#include <utility>

#include "runtime/call/actor_cell.h"

namespace troupe {

// Each thread that has ever waited owns one slot. Slots are reused and never freed, so the list needs no
// lock, which a forked child could inherit.
struct ThreadWait::Slot {
  // A reader sets the lowest bit of `published` while it copies the wait, which then must not end.
  static constexpr std::uintptr_t kPinned = 1;

  static Slot& of_this_thread() {
    static constinit thread_local Slot* own = nullptr;
    if (own != nullptr) [[likely]]
      return *own;
    // A thread-local destructor that waits after this one takes another slot, and keeps it.
    struct Lease {
      ~Lease() { std::exchange(own, nullptr)->is_taken.store(false, std::memory_order_release); }
    };
    own = take();
    own->thread = ::gettid();
    static thread_local const Lease lease;
    return *own;
  }

  static Slot* take() {
    for (Slot* slot = first.load(std::memory_order_acquire); slot != nullptr; slot = slot->next)
      if (!slot->is_taken.exchange(true, std::memory_order_acquire)) return slot;
    auto* slot = new Slot;
    slot->next = first.load();
    while (!first.compare_exchange_weak(slot->next, slot)) {
    }
    return slot;
  }

  void replace(const ThreadWait* wait) {
    auto before = reinterpret_cast<std::uintptr_t>(std::exchange(innermost, wait));
    auto after = reinterpret_cast<std::uintptr_t>(wait);
    if (before == 0) return published.store(after, std::memory_order_release);
    for (std::uintptr_t expected = before;
         !published.compare_exchange_strong(expected, after, std::memory_order_acq_rel); expected = before)
      std::this_thread::yield();
  }

  static inline std::atomic<Slot*> first{nullptr};

  std::atomic<std::uintptr_t> published{0};
  std::atomic<bool> is_taken{true};
  Slot* next = nullptr;
  // Only the owner changes these.
  const ThreadWait* innermost = nullptr;
  std::uint64_t waits = 0;
  pid_t thread = 0;
};

ThreadWait::ThreadWait(CallState& state, const Current& code, std::int64_t limit)
    : state_(&state), code_(code), limit_(limit) {
  publish();
}

ThreadWait::ThreadWait(std::span<const std::uint64_t> jobs) : jobs_(jobs) { publish(); }

void ThreadWait::publish() {
  slot_ = &Slot::of_this_thread();
  serial_ = ++slot_->waits;
  outer_ = slot_->innermost;
  slot_->replace(this);
}

ThreadWait::~ThreadWait() { slot_->replace(outer_); }

std::vector<BlockedThread> blocked_threads(const Lane* lane) {
  using Slot = ThreadWait::Slot;
  std::vector<BlockedThread> found;
  for (Slot* slot = Slot::first.load(std::memory_order_acquire); slot != nullptr; slot = slot->next) {
    std::uintptr_t seen = 0;
    // Another lane may be reading the same slot.
    while ((seen = slot->published.load() & ~Slot::kPinned) != 0 &&
           !slot->published.compare_exchange_strong(seen, seen | Slot::kPinned))
      std::this_thread::yield();
    if (seen == 0) continue;
    const auto& wait = *reinterpret_cast<const ThreadWait*>(seen);  // NOLINT(performance-no-int-to-ptr)
    if ((wait.state_ != nullptr ? &wait.state_->lane() : nullptr) == lane) {
      const Current& code = wait.code_;
      found.push_back({slot->thread, wait.serial_,
                       code.cell != nullptr ? code.cell->identity().id : ActorId(),
                       code.result == nullptr ? code.call : nullptr, Ref<CallState>::share(wait.state_),
                       std::vector(wait.jobs_.begin(), wait.jobs_.end()), wait.limit_});
    }
    slot->published.store(seen, std::memory_order_release);
  }
  return found;
}

}  // namespace troupe
