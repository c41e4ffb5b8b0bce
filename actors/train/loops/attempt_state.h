// What the driver knows of one start of the ranks: their reports, who waits for whom, and the first cause of
// a failure. Pure; times are milliseconds.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/train/loops/messages.h"

namespace troupe::train {

struct RankFailure {
  enum class Cause : std::uint8_t {
    died,
    silent,
    hung,
    returned_early,
    missing_report,
    uploading,
    exception
  };

  std::uint32_t rank = 0;
  Cause cause = Cause::exception;
  std::string details;  // The error, the stack or the traceback.
  ObjectRef<std::string> exception = {};
};

class AttemptState {
 public:
  AttemptState(std::size_t ranks, std::uint64_t first_report, std::int64_t now);

  void add(RankUpdate update, std::int64_t now);
  void note_death(std::uint32_t rank, const std::string& error, std::int64_t now);
  void forgive_silence(std::int64_t now);  // The driver itself has not been listening.

  // Returns the next report that all ranks have made, by rank.
  std::optional<std::vector<RankReport>> take_report();
  std::uint64_t next_report() const { return next_report_; }
  bool has_succeeded() const;
  ObjectRef<std::string> returned_value() const { return ranks_[0].end->value; }
  bool is_preempted(std::size_t rank) const { return ranks_[rank].is_preempted; }

  // Returns the ranks for which others have waited this long.
  std::vector<RankFailure> awaited_ranks(std::int64_t now, std::int64_t timeout) const;
  // Returns nothing while the attempt runs or its first cause is still open. That cause comes first.
  std::vector<RankFailure> failures(std::int64_t now, std::int64_t timeout) const;
  // Returns the seconds that each rank has not spent waiting for others in the last second, once for each.
  std::optional<std::vector<double>> take_busy_seconds();

 private:
  struct Rank {
    std::int64_t received_at = 0;
    std::uint64_t collectives = 0, next_report = 0;
    std::int64_t progressed_at = 0;  // When either number last changed.
    std::map<std::int64_t, std::uint64_t> collectives_by_tick = {};
    std::string stack = {};
    std::deque<RankReport> reports = {};
    std::optional<RankEnd> end = {};
    bool is_preempted = false;
    std::optional<std::int64_t> uploading_since = {};  // While a report that it has begun has not arrived.
  };

  std::vector<Rank> ranks_;
  std::uint64_t next_report_;
  std::vector<RankFailure> failures_;  // In the order in which the driver has learned of them.
  std::int64_t first_failure_at_ = 0;
};

}  // namespace troupe::train
