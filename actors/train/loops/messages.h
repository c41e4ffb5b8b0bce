// What the driver of a user's training loop and its ranks tell each other. These are plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/object.h"

namespace troupe::train {

inline constexpr std::int64_t kTickMs = 25;  // The ranks count their collectives at the same ticks.

struct RankPlace {
  std::string node, address;
  int pid = 0, port = 0;  // The rank listens on the port, in case it becomes rank 0.
  std::string gpus;       // Its CUDA_VISIBLE_DEVICES.
  std::string job;
};

struct RankAssignment {
  std::uint32_t rank = 0, ranks = 1, local_rank = 0, local_ranks = 1, node_rank = 0;
  std::string first_address;  // Of rank 0.
  int first_port = 0;
  std::string gpus_of_node;  // Those of all its ranks, which NCCL connects directly.
  std::string storage, attempt;
  std::string checkpoint;  // The path of the latest one, or empty.
  std::uint64_t first_report = 0;
};

// One rank's part of a report. The reports of a run are numbered from 0, and continue after its checkpoint.
struct RankReport {
  std::uint64_t number = 0;
  std::string metrics;  // JSON
  std::optional<double> loss, score;
  bool has_files = false;
  std::string checkpoint_name;  // Empty, unless the user has chosen one.
};

struct RankEnd {
  std::string traceback;  // It is empty if the loop has returned.
  // A communication library reports the failure of a peer with exceptions of this kind.
  bool may_follow_a_peer = false;
  ObjectRef<std::string> value;  // What the loop has returned or raised, as its language encodes it.
};

struct RankUpdate {
  std::uint32_t rank = 0;
  std::uint64_t next_report = 0;  // The earlier ones have begun.
  // The number of collectives that the rank had entered at each tick since its last update.
  std::vector<std::pair<std::int64_t, std::uint64_t>> collectives = {};
  std::string stack = {};  // It is sent while that number stays the same.
  bool is_preempted = false;
  std::optional<RankReport> report = {};
  std::optional<RankEnd> end = {};
};

struct Directive {
  bool wants_checkpoint = false;  // The ranks will be stopped after their next one.
  std::uint64_t next_report = 0;  // The earlier ones are complete.
  std::int64_t clock_ms = 0;      // The ticks follow this clock.
};

}  // namespace troupe::train
