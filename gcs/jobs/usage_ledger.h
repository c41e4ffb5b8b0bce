// The record of all finished reservations, from which usage reports are computed (docs/design/policy.md).
//
// It is pure. The control store owns it, and only the control thread uses it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gcs/jobs/records.h"

namespace troupe::gcs {

// The times from `since` up to, but not including, `until`.
struct UsagePeriod {
  Time since = 0, until = INT64_MAX;
};

// Usage that is spread evenly over an interval.
struct UsageInterval {
  Time start = 0, end = 0;
  JobUsage usage;
};

struct UsageReport {
  std::vector<JobUsage> rows;  // They are sorted by user and queue.
  Time exact_since = 0;        // Earlier usage is known only by UTC day.
  bool omits_undated = false;  // Releases before 0.4 have recorded usage, which belongs to no known period.
};

class UsageLedger {
 public:
  static constexpr std::size_t kPageEntries = 64;  // The last page is written again with each entry.
  static constexpr std::size_t kDefaultPages = 32'768;

  // Beyond `max_pages`, the oldest page is replaced by sums for each day.
  explicit UsageLedger(std::size_t max_pages = kDefaultPages) : max_pages_(max_pages) {}
  void set_max_pages(std::size_t pages) { max_pages_ = pages; }  // It takes effect as entries are added.

  // These return the numbers of the pages that must be stored or erased.
  std::vector<std::uint64_t> add(const UsageInterval& interval);
  std::vector<std::uint64_t> clear();

  void restore(std::uint64_t page, const std::vector<UsageInterval>& intervals);
  std::vector<std::uint64_t> pages() const;
  std::vector<UsageInterval> page(std::uint64_t number) const;  // It is empty if the page does not exist.

  // `open` has the reservations that have not finished.
  UsageReport report(UsagePeriod period, const std::vector<UsageInterval>& open) const;

 private:
  struct Amounts {
    std::uint32_t count = 0;  // Of the reservations that have started.
    double cpu_seconds = 0, gpu_seconds = 0, cost = 0;
  };
  struct Entry {
    Time start, end;
    Amounts amounts;
    std::uint32_t account;
  };
  using Account = std::pair<std::string, std::string>;  // A user and a queue.
  using Pages = std::map<std::uint64_t, std::vector<Entry>>;

  static Amounts amounts_of(const JobUsage& usage);
  static bool add_overlap(Amounts& sum, const Entry& entry, UsagePeriod period);
  Entry entry_of(const UsageInterval& interval);
  void sum_up_oldest_page(std::vector<std::uint64_t>& changed);

  std::size_t max_pages_;
  Pages recent_, days_;
  std::map<Account, std::uint32_t> numbers_;
  std::vector<Account> accounts_;
};

}  // namespace troupe::gcs
