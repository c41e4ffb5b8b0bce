#include "actors/jobs/log_chunks.h"

#include <algorithm>
#include <deque>

namespace troupe::jobs {
namespace {

// Returns the positions of the last `count` lines from the chunk up to `size`, or of all if there are fewer.
std::deque<std::uint64_t> last_line_starts(HeadClient& client, const TaskName& task, LogChunk chunk,
                                           std::uint64_t size, std::size_t count) {
  std::deque<std::uint64_t> starts;
  bool is_line_start = true;
  while (chunk.end > chunk.start) {
    std::uint64_t position = chunk.start;
    for (const LogChunk::Piece& piece : chunk.pieces) {
      for (char c : piece.bytes) {
        if (is_line_start) starts.push_back(position);
        if (starts.size() > count) starts.pop_front();
        is_line_start = c == '\n';
        ++position;
      }
    }
    if (position >= size) break;
    chunk = read_log_chunk(client, task, position);
  }
  return starts;
}

}  // namespace

LogChunk read_log_chunk(HeadClient& client, const TaskName& task, std::uint64_t position,
                        std::uint32_t last_lines) {
  auto request = jobs_admin(client).readJobLogRequest();
  request.setJob(task.job);
  request.setAttempt(task.attempt);
  request.setRank(task.rank);
  request.setPosition(position);
  request.setLastLines(last_lines);
  auto response = client.wait(request.send());
  auto from = response.getChunk();
  LogChunk chunk{.start = std::max(position, from.getStart()),
                 .size = from.getSize(),
                 .is_from_head = from.getIsFromHead(),
                 .write_error = from.getWriteError()};
  chunk.end = chunk.start;
  std::uint64_t overlap = chunk.start - from.getStart();
  for (auto piece : from.getPieces()) {
    std::string bytes = bytes_of(piece.getBytes());
    std::size_t skipped = std::min<std::uint64_t>(overlap, bytes.size());
    overlap -= skipped;
    bytes.erase(0, skipped);
    chunk.end += bytes.size();
    chunk.pieces.push_back({piece.getIsError(), std::move(bytes)});
  }
  return chunk;
}

std::uint64_t find_log_start(HeadClient& client, const TaskName& task, LogBudget& budget) {
  if (!budget.lines && !budget.bytes) return 0;
  std::uint32_t lines = budget.lines.value_or(0);
  LogChunk chunk = read_log_chunk(client, task, 0, std::max(lines, 1U));
  std::uint64_t size = chunk.size;
  if (budget.lines == 0U || budget.bytes == 0U) return size;
  std::uint64_t start = size - std::min(size, budget.bytes.value_or(size));
  if (budget.lines) {
    if (chunk.start < start) chunk = read_log_chunk(client, task, start);
    std::deque<std::uint64_t> starts = last_line_starts(client, task, std::move(chunk), size, lines);
    if (starts.size() == lines) start = starts.front();
    budget.lines = lines - static_cast<std::uint32_t>(starts.size());
  }
  if (budget.bytes) *budget.bytes -= size - std::min(size, start);
  return start;
}

}  // namespace troupe::jobs
