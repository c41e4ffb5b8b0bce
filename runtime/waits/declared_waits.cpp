#include "runtime/waits/declared_waits.h"

#include <unistd.h>

#include <atomic>
#include <list>
#include <mutex>
#include <utility>

namespace troupe {
namespace {

template <class Entry>
class Declarations {
 public:
  // It is never destroyed, because a global variable of the program may hold a declaration.
  static Declarations& get() {
    static auto* const all = new Declarations;
    return *all;
  }

  Declaration add(const Lane& lane, Entry entry) {
    std::lock_guard lock(mutex_);
    auto position = entries_.emplace(entries_.end(), &lane, std::move(entry));
    return {this, [position](Declarations* self) { self->remove(position); }};
  }

  template <class F>
  void for_each(const Lane& lane, F use) {
    std::lock_guard lock(mutex_);
    for (const auto& [its_lane, entry] : entries_)
      if (its_lane == &lane) use(entry);
  }

 private:
  using Entries = std::list<std::pair<const Lane*, Entry>>;

  void remove(typename Entries::iterator position) {
    Entries removed;  // Its destructor may run any code, so it outlives the lock.
    std::lock_guard lock(mutex_);
    removed.splice(removed.end(), entries_, position);
  }

  std::mutex mutex_;
  Entries entries_;
};

using DeclaredQueues = Declarations<std::function<QueuedWork()>>;
using DeclaredDependencies = Declarations<DeclaredDependency>;

std::atomic<std::size_t> declared_timers{0}, declared_bookkeepers{0};

Declaration count_in(std::atomic<std::size_t>& counter) {
  ++counter;
  return {&counter, [](std::atomic<std::size_t>* count) { --*count; }};
}

}  // namespace

Declaration declare_queue(const Lane& lane, std::function<QueuedWork()> describe) {
  return DeclaredQueues::get().add(lane, std::move(describe));
}

Declaration declare_dependency(std::vector<Ref<CallState>> futures) {
  if (futures.empty()) return nullptr;
  const Lane& lane = futures.front()->lane();
  return DeclaredDependencies::get().add(lane, {::gettid(), std::move(futures)});
}

Declaration declare_bookkeeper() { return count_in(declared_bookkeepers); }
Declaration declare_timer() { return count_in(declared_timers); }

std::vector<QueuedWork> declared_queues(const Lane& lane) {
  std::vector<QueuedWork> queues;
  DeclaredQueues::get().for_each(lane, [&](const auto& describe) { queues.push_back(describe()); });
  return queues;
}

std::vector<DeclaredDependency> declared_dependencies(const Lane& lane) {
  std::vector<DeclaredDependency> all;
  DeclaredDependencies::get().for_each(lane, [&](const auto& one) { all.push_back(one); });
  return all;
}

bool has_declared_timers() { return declared_timers > 0; }
bool is_declared_bookkeeper() { return declared_bookkeepers > 0; }

}  // namespace troupe
