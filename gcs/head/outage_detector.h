// Decides how long the head waits for silent nodes when many are silent together. Machines fail one at a
// time, so the likelier cause is then a burst of load, the network or the head itself, and ending the work of
// those nodes would only add to it.
//
// A pure value: it is told the time. Owner: Connections.
#pragma once

#include <kj/time.h>

#include <cstddef>
#include <optional>

namespace troupe::gcs {

class OutageDetector {
 public:
  // The limits, as multiples of the heartbeat timeout.
  static constexpr int kGroupTimeouts = 5, kOutageTimeouts = 30;
  static constexpr std::size_t kMinGroup = 3;  // In nodes.

  struct Census {
    std::size_t nodes = 0;
    std::size_t silent = 0;    // Their heartbeat is overdue.
    std::size_t troubled = 0;  // They are silent, or have been recently.
  };

  explicit OutageDetector(kj::Duration timeout) : timeout_(timeout) {}

  // Returns the silence that every node is allowed now, apart from its own timeout, or nothing if no node may
  // be declared lost.
  std::optional<kj::Duration> update(const Census& census, kj::TimePoint now);
  bool is_outage() const { return outage_since_.has_value(); }

 private:
  kj::Duration timeout_;
  std::optional<kj::TimePoint> outage_since_;
  kj::TimePoint hold_until_ = kj::origin<kj::TimePoint>();
};

}  // namespace troupe::gcs
