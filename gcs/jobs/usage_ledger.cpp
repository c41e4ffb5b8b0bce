#include "gcs/jobs/usage_ledger.h"

#include <algorithm>

namespace troupe::gcs {
namespace {

constexpr Time kLedgerDay = 86'400'000;
constexpr std::uint64_t kDayPageBit = std::uint64_t{1} << 62;  // The other bits are days since 1970.

}  // namespace

UsageLedger::Amounts UsageLedger::amounts_of(const JobUsage& usage) {
  return {static_cast<std::uint32_t>(usage.attempts), usage.cpu_seconds, usage.gpu_seconds, usage.cost};
}

// A reservation is counted in the period in which it has started. Returns whether anything was added.
bool UsageLedger::add_overlap(Amounts& sum, const Entry& entry, UsagePeriod period) {
  bool has_start = entry.start >= period.since && entry.start < period.until;
  Time overlap = std::min(entry.end, period.until) - std::max(entry.start, period.since);
  if (has_start) sum.count += entry.amounts.count;
  if (overlap <= 0) return has_start;
  double part = static_cast<double>(overlap) / static_cast<double>(entry.end - entry.start);
  sum.cpu_seconds += part * entry.amounts.cpu_seconds;
  sum.gpu_seconds += part * entry.amounts.gpu_seconds;
  sum.cost += part * entry.amounts.cost;
  return true;
}

UsageLedger::Entry UsageLedger::entry_of(const UsageInterval& interval) {
  auto [known, is_new] = numbers_.try_emplace({interval.usage.user, interval.usage.queue},
                                              static_cast<std::uint32_t>(accounts_.size()));
  if (is_new) accounts_.push_back(known->first);
  return {interval.start, interval.end, amounts_of(interval.usage), known->second};
}

std::vector<std::uint64_t> UsageLedger::add(const UsageInterval& interval) {
  std::uint64_t last = recent_.empty() ? 1 : recent_.rbegin()->first;
  if (recent_[last].size() >= kPageEntries) ++last;
  recent_[last].push_back(entry_of(interval));
  std::vector<std::uint64_t> changed{last};
  if (recent_.size() > max_pages_) sum_up_oldest_page(changed);
  return changed;
}

void UsageLedger::sum_up_oldest_page(std::vector<std::uint64_t>& changed) {
  auto oldest = recent_.extract(recent_.begin());
  changed.push_back(oldest.key());
  for (const Entry& entry : oldest.mapped()) {
    for (Time day = entry.start / kLedgerDay; day <= entry.end / kLedgerDay; ++day) {
      UsagePeriod period{day * kLedgerDay, (day + 1) * kLedgerDay};
      std::uint64_t number = kDayPageBit | static_cast<std::uint64_t>(day);
      std::vector<Entry>& sums = days_[number];
      auto sum = std::ranges::find(sums, entry.account, &Entry::account);
      if (sum == sums.end()) sum = sums.insert(sum, {period.since, period.until, {}, entry.account});
      add_overlap(sum->amounts, entry, period);
      changed.push_back(number);
    }
  }
}

std::vector<std::uint64_t> UsageLedger::clear() {
  std::vector<std::uint64_t> erased = pages();
  *this = UsageLedger(max_pages_);
  return erased;
}

void UsageLedger::restore(std::uint64_t page, const std::vector<UsageInterval>& intervals) {
  std::vector<Entry>& entries = ((page & kDayPageBit) != 0 ? days_ : recent_)[page];
  entries.reserve(intervals.size());
  for (const UsageInterval& interval : intervals) entries.push_back(entry_of(interval));
}

std::vector<std::uint64_t> UsageLedger::pages() const {
  std::vector<std::uint64_t> numbers;
  for (const Pages* pages : {&recent_, &days_})
    for (const auto& entry : *pages) numbers.push_back(entry.first);
  return numbers;
}

std::vector<UsageInterval> UsageLedger::page(std::uint64_t number) const {
  const Pages& pages = (number & kDayPageBit) != 0 ? days_ : recent_;
  auto found = pages.find(number);
  std::vector<UsageInterval> intervals;
  if (found == pages.end()) return intervals;
  intervals.reserve(found->second.size());
  for (const auto& [start, end, amounts, account] : found->second) {
    const auto& [user, queue] = accounts_[account];
    intervals.push_back(
        {start, end, {user, queue, amounts.count, amounts.cpu_seconds, amounts.gpu_seconds, amounts.cost}});
  }
  return intervals;
}

UsageReport UsageLedger::report(UsagePeriod period, const std::vector<UsageInterval>& open) const {
  std::vector<Amounts> sums(accounts_.size());
  std::vector<bool> is_used(accounts_.size());
  for (const Pages* pages : {&recent_, &days_})
    for (const auto& page : *pages)
      for (const Entry& entry : page.second)
        if (add_overlap(sums[entry.account], entry, period)) is_used[entry.account] = true;
  std::map<Account, Amounts> totals;
  for (std::size_t account = 0; account < sums.size(); ++account)
    if (is_used[account]) totals[accounts_[account]] = sums[account];
  for (const auto& [start, end, usage] : open) {
    auto [total, is_new] = totals.try_emplace({usage.user, usage.queue});
    if (!add_overlap(total->second, {start, end, amounts_of(usage), 0}, period) && is_new)
      totals.erase(total);
  }
  UsageReport report;
  for (const auto& [account, sum] : totals)
    report.rows.push_back(
        {account.first, account.second, sum.count, sum.cpu_seconds, sum.gpu_seconds, sum.cost});
  if (!days_.empty())
    report.exact_since = static_cast<Time>((days_.rbegin()->first & ~kDayPageBit) + 1) * kLedgerDay;
  return report;
}

}  // namespace troupe::gcs
