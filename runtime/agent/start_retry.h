// Decides whether workers that could not be started are started again, and when. Of processes, memory,
// descriptors and disk there may be enough in a moment; a program that is missing stays missing.
//
// A *trouble* lasts from a failure until a start succeeds or patience is over. While it lasts, workers are
// tried one at a time (Job).
//
// Pure: outcomes and times go in, decisions come out. Owner: Job. One thread.
#pragma once

#include <kj/time.h>

#include "core/base/backoff.h"
#include "core/base/error.h"

namespace troupe {

class StartRetry {
 public:
  static constexpr auto kPatience = 5 * kj::SECONDS;  // with one trouble
  static constexpr auto kFirstWait = 50 * kj::MILLISECONDS, kLongestWait = 1 * kj::SECONDS;

  static bool may_pass(const Error& why) { return why.kind == ErrorKind::resource_exhausted; }

  // A start failed with what may pass. How long to wait before the next; none: patience is over, and a later
  // failure begins another trouble.
  kj::Maybe<kj::Duration> failed(kj::TimePoint now);
  void succeeded() { in_trouble_ = false; }
  bool in_trouble() const { return in_trouble_; }
  bool has_patience(kj::TimePoint now) const { return !in_trouble_ || now < since_ + kPatience; }

  // What the workers that waited are told.
  static Error given_up(Error why);

 private:
  bool in_trouble_ = false;
  kj::TimePoint since_ = kj::origin<kj::TimePoint>();
  Backoff<kj::Duration> wait_{kFirstWait, kLongestWait};
};

}  // namespace troupe
