// The orderly end of a worker's actors, also of those that were ended just before: waits until their
// destructors have run. An actor whose method does not come to its end, or whose lane somebody else's keeps,
// is not waited for longer than kPatience; a destructor that runs is, to the agent's own limit.
//
// Owner: shared by those who take part. Threads: made on the control thread; the rest by the actors' lanes.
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

  // One actor's part. Dropped when it is gone, or when nothing of it was left.
  class Part {
   public:
    explicit Part(std::shared_ptr<GracefulShutdown> whole) : whole_(std::move(whole)) {}
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    ~Part() {
      leave(kWaits);
      leave(kEnds);
    }
    void begin();  // its end has its turn, or its destructor begins

   private:
    friend class GracefulShutdown;
    enum State : int { kWaits, kEnds, kGone };
    void leave(int from);
    std::shared_ptr<GracefulShutdown> whole_;
    std::atomic<int> state_{kWaits};
  };

  explicit GracefulShutdown(Executor& loop) : loop_(loop) {}
  std::shared_ptr<Part> add();
  // Once: resolves when no part is waited for any more.
  kj::Promise<void> done();
  // Called before the control loop is destroyed. Parts that leave later no longer report to it.
  void detach();

 private:
  static void leave(std::shared_ptr<GracefulShutdown> whole);

  Executor& loop_;
  std::mutex mutex_;
  bool is_detached_ = false;
  std::vector<std::weak_ptr<Part>> parts_;
  std::atomic<int> left_{1};  // one is done()'s own
  kj::Own<kj::PromiseFulfiller<void>> tell_;
};

}  // namespace troupe
