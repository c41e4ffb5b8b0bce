// Shuts a head down: with its whole cluster, alone, or because another head has taken over the store.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include "core/base/error.h"

namespace troupe::gcs {

class HeadState;

class HeadShutdown {
 public:
  explicit HeadShutdown(HeadState& head);

  // Resolves when all peers have been notified. It is rejected if another head has taken over the store.
  kj::Promise<void> reached() { return reached_.addBranch(); }

  void with_cluster(bool forget);  // Continues after a timeout if the store is unavailable.
  void alone();
  bool is_alone() const { return alone_; }
  void if_fenced(const Result<void>& result);  // `result` is that of a write to the store.

 private:
  void shut_down(kj::TimePoint until, bool forget);
  kj::Promise<void> farewell();

  HeadState& head_;
  kj::Own<kj::PromiseFulfiller<void>> end_;
  kj::ForkedPromise<void> reached_ = nullptr;
  bool alone_ = false;
};

}  // namespace troupe::gcs
