// How a head ends: with its whole cluster, alone, or because another head has taken the store over.
//
// Owner: HeadState. Thread: the control thread. Lifetime: that of its owner.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include "core/base/error.h"

namespace troupe::gcs {

class HeadState;

class HeadShutdown {
 public:
  explicit HeadShutdown(HeadState& head);

  // Fulfilled when everybody was told; rejected when another head has the store.
  kj::Promise<void> reached() { return reached_.addBranch(); }

  void with_cluster(bool forget);  // with a store that is away, after a while without it
  void alone();
  bool is_alone() const { return alone_; }
  void if_fenced(const Result<void>& result);  // the store's answer to a write

 private:
  void shut_down(kj::TimePoint until, bool forget);
  kj::Promise<void> farewell();

  HeadState& head_;
  kj::Own<kj::PromiseFulfiller<void>> end_;
  kj::ForkedPromise<void> reached_ = nullptr;
  bool alone_ = false;
};

}  // namespace troupe::gcs
