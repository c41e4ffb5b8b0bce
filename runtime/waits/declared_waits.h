// Lets the layers above tell the deadlock detector what it cannot derive from futures and calls.
//
// All functions are thread-safe. The callbacks run under the lock of the lane that they concern.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <vector>

#include "core/base/ref.h"
#include "core/cluster/waits.h"
#include "runtime/call/call_state.h"

namespace troupe {

// A future cannot become ready before at least one of these has made progress.
struct Alternatives {
  std::vector<WaitTarget> targets;
  std::vector<CallState*> futures;
};

// A second base class for the state of a future that is neither a call nor made of other futures.
class WaitSource {
 public:
  virtual void add_alternatives(Alternatives& out) const = 0;

 protected:
  ~WaitSource() = default;
};

// The results of work that has not been sent yet, and the actors of which one will take it.
struct QueuedWork {
  std::vector<const CallState*> results;
  std::vector<ActorId> workers;
};

struct DeclaredDependency {
  pid_t thread = 0;
  std::vector<Ref<CallState>> futures;
};

// A declaration ends with its last copy, whose destructor waits for a running callback.
using Declaration = std::shared_ptr<void>;

[[nodiscard]] Declaration declare_queue(const Lane& lane, std::function<QueuedWork()> describe);
// The calling thread does nothing but poll until one of these futures is ready, and the program cannot finish
// without that thread. The futures must have the same lane.
[[nodiscard]] Declaration declare_dependency(std::vector<Ref<CallState>> futures);
// This process only keeps the books of a dependency, so its timers and calls release nothing.
[[nodiscard]] Declaration declare_bookkeeper();
// A timer will run code of the program, which could release resources.
[[nodiscard]] Declaration declare_timer();

// These two require the lane's lock.
std::vector<QueuedWork> declared_queues(const Lane& lane);
std::vector<DeclaredDependency> declared_dependencies(const Lane& lane);

bool has_declared_timers();
bool is_declared_bookkeeper();

}  // namespace troupe
