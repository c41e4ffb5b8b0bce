#include "runtime/call/watch.h"

#include <mutex>
#include <unordered_map>

#include "runtime/call/call_state.h"

namespace troupe {
namespace {

struct Watch {
  Watcher* watcher;
  std::size_t tag;
};

struct Watches {
  std::mutex mutex;
  std::unordered_map<const CallState*, Watch> all;
};

Watches& watches() {
  static auto* made = new Watches;  // Calls may complete while the process exits.
  return *made;
}

}  // namespace

bool watch(CallState& state, Watcher& watcher, std::size_t tag) {
  tsan::LibraryScope hidden;
  Watches& known = watches();
  std::lock_guard lock(known.mutex);
  if (!state.mark_watched()) return false;
  known.all.insert_or_assign(&state, Watch{&watcher, tag});
  return true;
}

// The state may have been destroyed, and its address reused by a state with another watcher.
void unwatch(const CallState& state, const Watcher& watcher) {
  tsan::LibraryScope hidden;
  Watches& known = watches();
  std::lock_guard lock(known.mutex);
  auto at = known.all.find(&state);
  if (at != known.all.end() && at->second.watcher == &watcher) known.all.erase(at);
}

void notify_watcher(const CallState& state) {
  Watches& known = watches();
  std::lock_guard lock(known.mutex);
  auto at = known.all.find(&state);
  if (at == known.all.end()) return;
  Watch watch = at->second;
  known.all.erase(at);
  watch.watcher->ended(watch.tag);
}

}  // namespace troupe
