#include "gcs/head/outage_detector.h"

#include <algorithm>

namespace troupe::gcs {

std::optional<kj::Duration> OutageDetector::update(const Census& census, kj::TimePoint now) {
  constexpr std::size_t kGroupPercent = 2, kOutagePercent = 55;
  auto is_group = [&](std::size_t count, std::size_t percent) {
    return count >= kMinGroup && count * 100 >= census.nodes * percent;
  };
  if (is_group(census.silent, kOutagePercent)) {
    if (!outage_since_) outage_since_ = now;
    // TCP doubles its delays, so a node may need as long to be heard again as the outage has lasted.
    hold_until_ =
        std::min(now + (now - *outage_since_) + timeout_, *outage_since_ + kOutageTimeouts * timeout_);
  } else if (census.silent == 0 || now >= hold_until_) {
    outage_since_.reset();
  }
  if (outage_since_ && now < hold_until_) return std::nullopt;
  return is_group(census.troubled, kGroupPercent) ? kGroupTimeouts * timeout_ : 0 * kj::SECONDS;
}

}  // namespace troupe::gcs
