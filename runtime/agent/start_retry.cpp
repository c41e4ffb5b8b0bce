#include "runtime/agent/start_retry.h"

#include <fmt/core.h>

#include <string>

namespace troupe {

kj::Maybe<kj::Duration> StartRetry::failed(kj::TimePoint now) {
  if (!in_trouble_) {
    in_trouble_ = true;
    since_ = now;
    wait_.reset();
  }
  auto end = since_ + kPatience;
  if (now >= end) {
    in_trouble_ = false;
    return nullptr;
  }
  return kj::min(wait_.next(), end - now);  // the last try is when patience ends
}

Error StartRetry::given_up(Error why) {
  why.message += fmt::format("; gave up after retrying for {} s", kPatience / kj::SECONDS);
  return why;
}

}  // namespace troupe
