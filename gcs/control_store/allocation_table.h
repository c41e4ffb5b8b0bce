// The reservations that are held now, with their time limits, and the ledger of those that have ended.
//
// Owner: the control store. Thread: the owner's. Errors: none.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gcs/control_store/records.h"

namespace troupe::gcs {

class AllocationTable {
 public:
  using Holder = std::uint64_t;  // The ID of an actor or a gang.

  Allocation& open(Holder holder, Allocation allocation);
  // Returns the pages of the ledger that have changed. The allocation may be closed already.
  std::vector<std::uint64_t> close(Holder holder, Time ended);
  std::vector<std::uint64_t> forget_all();  // Also empties the ledger, and returns its former pages.

  Allocation* find(Holder holder);
  const Allocation* find(Holder holder) const;
  const std::map<Holder, Allocation>& all() const { return allocations_; }
  std::uint32_t running_batch_jobs(const std::string& user, const std::string& queue) const;

  void set_deadline(Holder holder, Time deadline);  // With 0, it has none.
  std::optional<Time> next_deadline() const;
  std::optional<Holder> take_expired(Time now);  // Returns each holder once for each deadline.

  void restore_ledger(UsageLedger ledger) { ledger_ = std::move(ledger); }
  const UsageLedger& ledger() const { return ledger_; }
  std::vector<UsageInterval> open_usage(Time now) const;

 private:
  std::map<Holder, Allocation> allocations_;
  std::set<std::pair<Time, Holder>> deadlines_;
  std::map<std::pair<std::string, std::string>, std::uint32_t> running_batch_jobs_;  // By user and queue.
  UsageLedger ledger_;
};

}  // namespace troupe::gcs
