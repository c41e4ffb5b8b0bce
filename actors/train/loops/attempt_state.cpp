#include "actors/train/loops/attempt_state.h"

#include <algorithm>
#include <utility>

namespace troupe::train {
namespace {

using Cause = RankFailure::Cause;

constexpr std::int64_t kCauseGraceMs = 2'000;  // The other ranks have this long to show that they are sound.
constexpr std::size_t kWindowTicks = 1000 / kTickMs;

}  // namespace

AttemptState::AttemptState(std::size_t ranks, std::uint64_t first_report, std::int64_t now)
    : ranks_(ranks, {.received_at = now, .next_report = first_report, .progressed_at = now}),
      next_report_(first_report) {}

void AttemptState::add(RankUpdate update, std::int64_t now) {
  Rank& rank = ranks_.at(update.rank);
  const auto before = std::pair(rank.collectives, rank.next_report);
  rank.received_at = now;
  rank.is_preempted |= update.is_preempted;
  rank.next_report = std::max(rank.next_report, update.next_report);
  for (const auto& [tick, count] : update.collectives) {
    rank.collectives = std::max(rank.collectives, count);
    rank.collectives_by_tick[tick] = count;
  }
  while (rank.collectives_by_tick.size() > 4 * kWindowTicks)
    rank.collectives_by_tick.erase(rank.collectives_by_tick.begin());
  if (before != std::pair(rank.collectives, rank.next_report)) rank.progressed_at = now;
  if (!update.stack.empty()) rank.stack = std::move(update.stack);
  if (update.report)
    rank.reports.insert(
        std::ranges::upper_bound(rank.reports, update.report->number, {}, &RankReport::number),
        *update.report);
  if (update.report && update.report->has_files) rank.uploading_since.reset();
  const bool is_uploading = rank.next_report > next_report_ + rank.reports.size();
  rank.uploading_since = is_uploading ? std::optional(rank.uploading_since.value_or(now)) : std::nullopt;
  if (!update.end) return;
  rank.end = std::move(update.end);
  if (rank.end->traceback.empty()) return;
  if (failures_.empty()) first_failure_at_ = now;
  failures_.push_back({update.rank, Cause::exception, rank.end->traceback, rank.end->value});
}

void AttemptState::note_death(std::uint32_t rank, const std::string& error, std::int64_t now) {
  if (failures_.empty()) first_failure_at_ = now;
  failures_.push_back({rank, Cause::died, error});
}

void AttemptState::forgive_silence(std::int64_t now) {
  for (Rank& rank : ranks_) rank.received_at = rank.progressed_at = now;
}

std::optional<std::vector<RankReport>> AttemptState::take_report() {
  auto has_it = [&](const Rank& rank) {
    return !rank.reports.empty() && rank.reports.front().number == next_report_;
  };
  if (!std::ranges::all_of(ranks_, has_it)) return std::nullopt;
  std::vector<RankReport> parts;
  for (Rank& rank : ranks_) {
    parts.push_back(std::move(rank.reports.front()));
    rank.reports.pop_front();
  }
  ++next_report_;
  return parts;
}

bool AttemptState::has_succeeded() const {
  return std::ranges::all_of(ranks_, [&](const Rank& rank) {
    return rank.end && rank.end->traceback.empty() && rank.next_report == next_report_;
  });
}

std::vector<RankFailure> AttemptState::awaited_ranks(std::int64_t now, std::int64_t timeout) const {
  const Rank& furthest = *std::ranges::max_element(ranks_, {}, &Rank::collectives);
  const Rank& first_to_report = *std::ranges::max_element(ranks_, {}, &Rank::next_report);
  std::vector<RankFailure> awaited;
  for (std::uint32_t i = 0; i < ranks_.size(); ++i) {
    const Rank& rank = ranks_[i];
    auto delays = [&](const Rank& other) {
      return now - std::max(rank.progressed_at, other.progressed_at) >= timeout;
    };
    const bool is_running = !rank.end, has_returned = rank.end && rank.end->traceback.empty();
    if (is_running && now - rank.received_at >= timeout)
      awaited.push_back({i, Cause::silent, ""});
    else if (now - rank.uploading_since.value_or(now) >= timeout)
      awaited.push_back({i, Cause::uploading, ""});
    else if (rank.next_report < first_to_report.next_report &&
             (has_returned || (is_running && delays(first_to_report))))
      awaited.push_back({i, Cause::missing_report, is_running ? rank.stack : ""});
    else if (rank.collectives < furthest.collectives && delays(furthest) && (is_running || has_returned))
      awaited.push_back({i, is_running ? Cause::hung : Cause::returned_early, is_running ? rank.stack : ""});
  }
  // A rank that waits in a report is behind in collectives only because the others have skipped that report.
  std::stable_partition(awaited.begin(), awaited.end(),
                        [](const RankFailure& one) { return one.cause != Cause::hung; });
  return awaited;
}

// A rank that has raised an exception keeps its connections, so no other rank fails because of it. Ranks do
// fail because of one that has died, or that they have waited for.
std::vector<RankFailure> AttemptState::failures(std::int64_t now, std::int64_t timeout) const {
  if (failures_.empty()) return awaited_ranks(now, timeout);
  std::vector<RankFailure> ordered = failures_;
  auto is_own_fault = [&](const RankFailure& one) {
    return one.cause == Cause::died || !ranks_[one.rank].end->may_follow_a_peer;
  };
  std::stable_partition(ordered.begin(), ordered.end(), is_own_fault);
  if (is_own_fault(ordered.front())) return ordered;
  std::vector<RankFailure> suspects;
  for (std::uint32_t i = 0; i < ranks_.size(); ++i) {
    const Rank& rank = ranks_[i];
    const bool is_behind = rank.collectives < ranks_[ordered.front().rank].collectives;
    if (!rank.end && rank.received_at <= first_failure_at_)
      suspects.push_back({i, Cause::silent, ""});
    else if (is_behind && (!rank.end || rank.end->traceback.empty()))
      suspects.push_back({i, rank.end ? Cause::returned_early : Cause::hung, rank.end ? "" : rank.stack});
  }
  if (!suspects.empty() && now - first_failure_at_ < kCauseGraceMs) return {};
  ordered.insert(ordered.begin(), suspects.begin(), suspects.end());
  return ordered;
}

// A rank waits at a tick if another one has still not entered its collective at the next tick. The clocks can
// thus differ by a tick.
std::optional<std::vector<double>> AttemptState::take_busy_seconds() {
  if (std::ranges::any_of(
          ranks_, [](const Rank& rank) { return rank.collectives_by_tick.size() < 2 * kWindowTicks; }))
    return std::nullopt;
  std::int64_t first = 0;
  for (const Rank& rank : ranks_) first = std::max(first, rank.collectives_by_tick.begin()->first);
  const std::int64_t end = first + static_cast<std::int64_t>(kWindowTicks);
  std::vector<double> busy(ranks_.size(), 1);
  for (std::int64_t tick = first; tick < end; ++tick) {
    std::uint64_t slowest = UINT64_MAX;
    for (const Rank& rank : ranks_)
      if (auto later = rank.collectives_by_tick.upper_bound(tick); later != rank.collectives_by_tick.end())
        slowest = std::min(slowest, later->second);
    for (std::size_t i = 0; i < ranks_.size(); ++i)
      if (std::prev(ranks_[i].collectives_by_tick.upper_bound(tick))->second > slowest)
        busy[i] -= 1.0 / (kWindowTicks + 1);
  }
  for (Rank& rank : ranks_)
    rank.collectives_by_tick.erase(rank.collectives_by_tick.begin(),
                                   rank.collectives_by_tick.lower_bound(end));
  return busy;
}

}  // namespace troupe::train
