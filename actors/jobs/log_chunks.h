// Reads parts of one task's log through the head.
//
// Thread: the client's. Errors: HeadFailed.
#pragma once

#include <optional>

#include "actors/jobs/queries.h"

namespace troupe::jobs {

struct TaskName {
  std::uint64_t job = 0;
  std::uint32_t attempt = 0;
  std::uint32_t rank = 0;
};

// Mirrors wire::LogChunk.
struct LogChunk {
  struct Piece {
    bool is_error = false;
    std::string bytes;
  };
  std::uint64_t start = 0;
  std::uint64_t end = 0;  // The position after the last piece.
  std::uint64_t size = 0;
  bool is_from_head = false;
  int write_error = 0;
  std::vector<Piece> pieces;
};

// The chunk never starts before `position`.
LogChunk read_log_chunk(HeadClient& client, const TaskName& task, std::uint64_t position,
                        std::uint32_t last_lines = 0);

// Limits how much of the end of a log is read.
struct LogBudget {
  std::optional<std::uint32_t> lines;
  std::optional<std::uint64_t> bytes;
};

// Returns the position from which the rest of the log fits the budget, and subtracts that rest from the
// budget.
std::uint64_t find_log_start(HeadClient& client, const TaskName& task, LogBudget& budget);

}  // namespace troupe::jobs
