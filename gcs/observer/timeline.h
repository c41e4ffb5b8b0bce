// The last slices of all processes. Pure.
#pragma once

#include <deque>
#include <functional>
#include <string>

#include "core/telemetry/report.h"

namespace troupe::gcs {

class Timeline {
 public:
  static constexpr std::size_t kKept = 300'000, kAtOnce = 5'000;

  // `track`: what people call the process. Job 0: they are part of each job's timeline.
  void add(std::uint64_t job, std::string track, std::vector<telemetry::Slice> slices);

  // {"next": 12, "end": 40, "dropped": false, "parts": [[job, track, [[name, kind, detail, begin, length,
  // thread, from, to], …]], …]}; to be asked again from `next` until the first answer's `end`. Job 0: all.
  std::string read(std::uint64_t job, std::uint64_t from,
                   const std::function<bool(std::uint64_t job)>& can_read = nullptr) const;

 private:
  struct Piece {
    std::uint64_t job;
    std::string track;
    std::vector<telemetry::Slice> slices;
  };
  std::deque<Piece> pieces_;
  std::uint64_t first_ = 0;  // the number of the oldest
  std::size_t slices_ = 0;
};

}  // namespace troupe::gcs
