// The most recent slices of all processes. Pure.
#pragma once

#include <deque>
#include <functional>
#include <string>

#include "core/telemetry/report.h"

namespace troupe::gcs {

class Timeline {
 public:
  static constexpr std::size_t kKept = 300'000, kAtOnce = 5'000;

  // `track` is the display name of the process. The slices of job 0 appear in every job's timeline.
  void add(std::uint64_t job, std::string track, std::vector<telemetry::Slice> slices);

  // Returns {"next": 12, "end": 40, "dropped": false, "parts": [[job, track, [[name, kind, detail, begin,
  // length, thread, from, to], …]], …]}. Repeat from `next` up to the first result's `end`. Job 0 reads all.
  std::string read(std::uint64_t job, std::uint64_t from,
                   const std::function<bool(std::uint64_t job)>& can_read = nullptr) const;

 private:
  struct Piece {
    std::uint64_t job;
    std::string track;
    std::vector<telemetry::Slice> slices;
  };
  std::deque<Piece> pieces_;
  std::uint64_t first_ = 0;  // The sequence number of the oldest entry.
  std::size_t slices_ = 0;
};

}  // namespace troupe::gcs
