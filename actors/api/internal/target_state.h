// The state of a future that the deadlock detector can follow, although it is not a call.
#pragma once

#include "runtime/waits/declared_waits.h"
#include "troupe/future.h"

namespace troupe::detail {

template <class R>
class TargetState final : public FutureState<R>, public WaitSource {
 public:
  TargetState(Lane& lane, WaitTarget target) : FutureState<R>(lane), target_(target) {}
  void add_alternatives(Alternatives& out) const override { out.targets.push_back(target_); }

 private:
  WaitTarget target_;
};

}  // namespace troupe::detail
