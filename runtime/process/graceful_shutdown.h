// Waits for the destructors of a worker's actors, including actors that were terminated just before. It waits
// at most kTimeout for an actor that is blocked by its own method or by another method on its lane. It waits
// for a running destructor until the agent's own timeout.
//
// The parts share ownership. The control thread creates the object, and the actors' lanes use the parts.
#pragma once

#include <kj/async.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <vector>

#include "core/control/executor.h"

namespace troupe {

class GracefulShutdown : public std::enable_shared_from_this<GracefulShutdown> {
 public:
  static constexpr auto kTimeout = 500 * kj::MILLISECONDS;

  // Represents one actor. It is dropped when the actor has been destroyed, or had nothing left to destroy.
  class Part {
   public:
    explicit Part(std::shared_ptr<GracefulShutdown> shutdown) : shutdown_(std::move(shutdown)) {}
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    ~Part() {
      leave(kWaits);
      leave(kEnds);
    }
    void begin();  // Call it when the actor's termination or its destructor starts.

   private:
    friend class GracefulShutdown;
    enum State : int { kWaits, kEnds, kGone };
    bool leave(int from);
    std::shared_ptr<GracefulShutdown> shutdown_;
    std::atomic<int> state_{kWaits};
  };

  explicit GracefulShutdown(Executor& loop) : loop_(loop) {}
  std::shared_ptr<Part> add();
  // Resolves when no part remains to wait for. Call it once.
  kj::Promise<void> done();
  // Returns whether done() has stopped waiting for an actor, whose code may still be running.
  bool has_timed_out() const { return has_timed_out_; }
  // Called before the control loop is destroyed. Parts that leave later no longer report to it.
  void detach();

 private:
  static void leave(std::shared_ptr<GracefulShutdown> shutdown);

  Executor& loop_;
  std::mutex mutex_;
  bool is_detached_ = false;
  bool has_timed_out_ = false;
  std::vector<std::weak_ptr<Part>> parts_;
  std::atomic<int> left_{1};  // done() holds one count itself.
  kj::Own<kj::PromiseFulfiller<void>> on_done_;
};

}  // namespace troupe
