// Waits for the responses of the ranks, and restarts the ranks that hang.
#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <numeric>

#include "actors/train/driver/rank_group.h"
#include "actors/train/report/announce.h"
#include "troupe/text.h"

namespace troupe::train {
namespace {

constexpr std::chrono::milliseconds kPollTime{100};
constexpr std::int64_t kReliefDelayMs = 1'000, kElasticTimeoutMs = 60'000, kReminderMs = 300'000;

std::string in_units(std::int64_t milliseconds) {
  return text::format_duration(static_cast<double>(milliseconds) / 1000);
}

void restart_hung_rank(const Handle<Rank>& rank, const std::string& problem) {
  announce(problem + " and is restarted; if it is only slow, increase step_timeout()");
  // The next call must not reach the incarnation that hangs.
  (void)rank.restart().wait_for(std::chrono::milliseconds(kElasticTimeoutMs));
}

}  // namespace

void RankGroup::warn_once(const std::string& warning) {
  if (warnings_.insert(warning).second) announce("training warning: " + warning);
}

RankGroup::Answer RankGroup::note_report(const Report& report, std::string& problem) {
  for (const std::string& warning : report.warnings) warn_once(warning);
  if (problem.empty()) problem = report.problem;
  return report.has_timed_out ? Answer::timed_out : Answer::arrived;
}

std::string RankGroup::describe_rank(std::size_t rank) const {
  return fmt::format("rank {} on {} (process {})", rank, views_[rank].node, views_[rank].pid);
}

std::string RankGroup::restart_hung_ranks(const std::vector<std::size_t>& hung, std::int64_t waited_ms) {
  std::string problem;
  for (std::size_t rank : hung) {
    problem = fmt::format("{} has not responded for {}", describe_rank(rank), in_units(waited_ms));
    restart_hung_rank(ranks_[rank], problem);
  }
  return problem;
}

// Returns the problem, if any. The time during which the ranks wait for resources does not count.
std::string RankGroup::wait_for_model(std::size_t rank, Future<Prepared>& call) const {
  std::int64_t start = steady_ms();
  while (!call.wait_for(std::chrono::milliseconds(kReminderMs))) {
    std::int64_t now = steady_ms();
    if (announce_wait()) {
      start = now;
      continue;
    }
    std::string problem =
        fmt::format("rank {} has been constructing its model for {}", rank, in_units(now - start));
    if (HangDetector(settings_, HangDetector::Call::other, start).is_hung(now)) {
      restart_hung_rank(required_[rank], problem);
      return problem;
    }
    announce(problem);
  }
  return {};
}

std::string RankGroup::wait_for_answers(const Poll& poll, HangDetector::Call kind) {
  std::int64_t start = steady_ms();
  std::int64_t last_answer = start;
  std::int64_t last_reminder = start;
  HangDetector detector(settings_, kind, start);
  std::vector<std::size_t> pending(ranks_.size());
  std::iota(pending.begin(), pending.end(), 0);
  for (;;) {
    std::size_t first = pending.front();
    std::erase_if(pending, [&](std::size_t rank) {
      Answer answer = poll(rank, rank == first ? kPollTime : std::chrono::milliseconds(0));
      if (answer == Answer::pending) return false;
      last_answer = steady_ms();
      detector.answered(last_answer, answer == Answer::timed_out);
      return true;
    });
    if (pending.empty()) return {};
    std::int64_t now = steady_ms();
    if (detector.is_hung(now)) return restart_hung_ranks(pending, now - start);
    // A call to a rank that has lost its resources waits until the rank has new ones.
    bool only_elastic = pending.front() >= required_.size();
    if (only_elastic && now - last_answer >= kElasticTimeoutMs) return "an elastic rank stopped responding";
    bool only_required = pending.back() < required_.size();
    if (kind == HangDetector::Call::steps && only_required && now - last_answer >= kReliefDelayMs)
      relieve_extras();
    if (now - last_reminder < kReminderMs) continue;
    announce(fmt::format("training has been waiting for {} for {}", describe_rank(pending.front()),
                         in_units(now - start)));
    last_reminder = now;
  }
}

void RankGroup::begin_training(const StepRequest& request) {
  has_relieved_ = false;
  running_.clear();
  for (auto& rank : ranks_) running_.push_back(rank.call<&Rank::train>(request));
  running_kind_ = request.is_final ? HangDetector::Call::other : HangDetector::Call::steps;
}

std::vector<Report> RankGroup::end_training(std::string& problem) {
  std::vector<Report> reports = collect(running_, running_kind_, problem);
  running_.clear();
  for (std::size_t i = 0; i < reports.size(); ++i) {
    views_[i].busy = reports[i].busy_seconds;
    views_[i].per_sample =
        reports[i].busy_seconds / static_cast<double>(std::max<std::uint64_t>(reports[i].samples, 1));
  }
  return reports;
}

}  // namespace troupe::train
