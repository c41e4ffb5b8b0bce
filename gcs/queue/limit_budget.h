// What is left of the limits of queues and users, for plans about work that has not started.
//
// It is a copy of the scheduler's usage, and charging it changes nothing else. A default-constructed budget
// has no limits. Owner and thread: the caller's. Errors: none.
#pragma once

#include <cstdint>
#include <utility>

#include "gcs/queue/shares.h"

namespace troupe::gcs {

class LimitBudget {
 public:
  struct Claim {  // It is valid for this budget and its copies. The default one counts toward no limit.
    queue::Claimant claimant;
    queue::Amounts need;
  };

  LimitBudget() = default;
  explicit LimitBudget(queue::Shares shares) : shares_(std::move(shares)) {}

  Claim claim_of(const Demand& demand) {
    return {shares_.claimant_of(demand), shares_.need_of(demand.bundles, demand.is_job)};
  }
  // Returns how many such requests are within the limits, up to `max`.
  std::uint64_t room(const Claim& claim, std::uint64_t max) const {
    return shares_.room(claim.claimant, claim.need, max);
  }
  void charge(const Claim& claim, std::uint64_t count) {
    shares_.change_use(claim.claimant, claim.need, static_cast<double>(count));
  }

 private:
  queue::Shares shares_;
};

}  // namespace troupe::gcs
