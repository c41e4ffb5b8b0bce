#include "actors/jobs/log_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <system_error>

#include "core/text/strings.h"

namespace troupe::jobs {
namespace {

// A longer line is passed on in parts, between which the lines of other nodes can appear.
constexpr std::size_t kMaxPartialLine = std::size_t{16} << 20;

std::string describe_gap(const LogChunk& next) {
  if (next.is_from_head) return "is unavailable or has deleted the log, and the head keeps only its end";
  if (next.write_error != 0)
    return "could not write the whole log to its disk: " + std::generic_category().message(next.write_error);
  return "keeps only the beginning and the end of a long log; --output FILE keeps everything";
}

}  // namespace

bool JobLogReader::read(HeadClient& client, const BatchJob& job, bool nodes_may_return) {
  check_selection(job);
  if (!has_started_) {
    find_starts(client, job);
    next_attempt_ = selection_.attempt.value_or(1);
    has_started_ = true;
  }
  has_new_output_ = false;
  std::uint32_t last = selection_.attempt.value_or(UINT32_MAX);
  for (const JobAttempt& attempt : job.history) {
    if (attempt.number < next_attempt_ || next_attempt_ > last) continue;
    if (attempt.number > next_attempt_) {
      sink_.note(
          fmt::format("the output of job {} before attempt {} is missing, because those attempts are no "
                      "longer in its history",
                      job.id, attempt.number));
      next_attempt_ = attempt.number;
      if (next_attempt_ > last) break;
    }
    if (!read_attempt(client, job, attempt, nodes_may_return)) break;
    next_attempt_ = attempt.number + 1;
  }
  return has_new_output_;
}

bool JobLogReader::is_done(const BatchJob& job) const {
  if (selection_.attempt && next_attempt_ > *selection_.attempt) return true;
  return job.has_finished() && (job.history.empty() || next_attempt_ > job.history.back().number);
}

std::vector<std::uint32_t> JobLogReader::ranks_of(const JobAttempt& attempt) const {
  std::vector<std::uint32_t> ranks;
  for (std::uint32_t rank = 0; rank < attempt.tasks; ++rank)
    if (selection_.rank.value_or(rank) == rank) ranks.push_back(rank);
  return ranks;
}

void JobLogReader::check_selection(const BatchJob& job) const {
  std::uint32_t tasks = job.spec->launch == JobLaunch::once ? 1 : job.spec->nodes;
  if (selection_.rank && *selection_.rank >= tasks)
    throw_failure(ErrorKind::invalid_argument,
                  fmt::format("--rank: expected a node rank from 0 to {} for job {}, got {}", tasks - 1,
                              job.id, *selection_.rank));
  bool may_start = selection_.follows && !job.has_finished();
  if (selection_.attempt && *selection_.attempt > job.starts && !may_start)
    throw_failure(ErrorKind::invalid_argument,
                  fmt::format("--attempt: job {} has had {}, got {}", job.id,
                              text::count_of(job.starts, "attempt", "attempts"), *selection_.attempt));
}

void JobLogReader::check_deadline(std::uint64_t job) const {
  if (selection_.deadline && std::chrono::steady_clock::now() > *selection_.deadline)
    throw_failure(ErrorKind::deadline_exceeded,
                  fmt::format("timed out while reading the log of job {0}; run `troupe job logs {0}`", job));
}

void JobLogReader::find_starts(HeadClient& client, const BatchJob& job) {
  std::map<std::uint32_t, LogBudget> budgets;
  bool leaves_out = false;
  for (auto attempt = job.history.rbegin(); attempt != job.history.rend(); ++attempt) {
    if (selection_.attempt.value_or(attempt->number) != attempt->number) continue;
    for (std::uint32_t rank : ranks_of(*attempt)) {
      LogBudget& budget =
          budgets.try_emplace(rank, LogBudget{selection_.lines, selection_.bytes}).first->second;
      check_deadline(job.id);
      std::uint64_t start = find_log_start(client, {job.id, attempt->number, rank}, budget);
      cursors_[{attempt->number, rank}].position = start;
      leaves_out |= start > 0;
    }
  }
  if (leaves_out) sink_.note(fmt::format("earlier output of job {} is left out; {}", job.id, sink_.hint));
}

bool JobLogReader::read_attempt(HeadClient& client, const BatchJob& job, const JobAttempt& attempt,
                                bool nodes_may_return) {
  bool has_ended = attempt.ended != 0 || attempt.number < job.history.back().number || job.has_finished();
  bool was_lost = attempt.cause == AttemptCause::node_lost;
  std::vector<std::uint32_t> ranks = ranks_of(attempt);
  bool is_complete = has_ended;
  for (std::uint32_t rank : ranks) {
    check_deadline(job.id);
    Source source{.task = {job.id, attempt.number, rank},
                  .node = rank < attempt.nodes.size() ? text::one_line(attempt.nodes[rank]) : "(unknown)",
                  .has_peers = ranks.size() > 1,
                  .has_ended = has_ended,
                  .has_exited = has_ended && attempt.status >= 0,
                  .can_wait = selection_.follows && (!has_ended || (nodes_may_return && !was_lost))};
    is_complete &= read_task(client, source);
  }
  if (is_complete && was_lost)
    sink_.note(fmt::format(
        "attempt {} of job {} lost {}, so the end of its output may be missing", attempt.number, job.id,
        attempt.failed_node.empty() ? "a node" : "node " + text::one_line(attempt.failed_node)));
  return is_complete;
}

bool JobLogReader::read_task(HeadClient& client, const Source& source) {
  Cursor& cursor = cursors_[{source.task.attempt, source.task.rank}];
  LogChunk chunk = read_log_chunk(client, source.task, cursor.position);
  const std::uint64_t size = chunk.size;  // A task that keeps writing must not starve the others.
  for (;;) {
    bool is_empty = chunk.end == chunk.start;
    std::uint64_t available = is_empty ? std::max(chunk.start, size) : chunk.start;
    // The head's copy does not keep standard error apart.
    if (source.can_wait && selection_.is_verbatim && chunk.is_from_head) return false;
    if (available > cursor.position) {
      if (source.can_wait && (chunk.is_from_head || (is_empty && chunk.start == cursor.position)))
        return false;
      skip_to(source, cursor, is_empty && chunk.start > cursor.position ? chunk.start : available, chunk);
    }
    if (chunk.is_from_head && !is_empty && selection_.is_verbatim)
      sink_.note(
          fmt::format("node {} is unavailable, so the next output of job {} combines stdout and stderr",
                      source.node, source.task.job));
    for (const LogChunk::Piece& piece : chunk.pieces) add_piece(source, cursor, piece);
    if (cursor.position >= size) break;
    chunk = read_log_chunk(client, source.task, cursor.position);
  }
  if (source.has_ended || !selection_.follows) flush(source, cursor);
  if (chunk.is_from_head && size > 0 && !source.has_ended && !selection_.follows)
    sink_.note(fmt::format("node {} is unavailable, so the latest output of job {} may be missing",
                           source.node, source.task.job));
  if (chunk.is_from_head && size == 0 && source.has_exited && !selection_.is_verbatim)
    sink_.note(fmt::format("attempt {} of job {} produced no output, or node {} no longer has its log",
                           source.task.attempt, source.task.job, source.node));
  return true;
}

void JobLogReader::add_piece(const Source& source, Cursor& cursor, const LogChunk::Piece& piece) {
  if (piece.bytes.empty()) return;
  has_new_output_ = true;
  cursor.position += piece.bytes.size();
  bool is_error = piece.is_error && selection_.is_verbatim;
  if (!source.has_peers) return emit(source, is_error, piece.bytes);
  std::string& partial = cursor.partial_lines[is_error ? 1 : 0];
  partial += piece.bytes;
  // Without a newline, npos + 1 is 0.
  std::size_t complete = partial.size() > kMaxPartialLine ? partial.size() : partial.rfind('\n') + 1;
  emit(source, is_error, std::string_view(partial).substr(0, complete));
  partial.erase(0, complete);
}

void JobLogReader::flush(const Source& source, Cursor& cursor) {
  emit(source, false, cursor.partial_lines[0]);
  emit(source, true, cursor.partial_lines[1]);
  cursor.partial_lines = {};
}

void JobLogReader::emit(const Source& source, bool is_error, std::string_view bytes) {
  if (bytes.empty()) return;
  if (source.has_peers) {
    Key key{source.task.attempt, source.task.rank};
    std::optional<Key>& open_line = open_lines_[is_error ? 1 : 0];
    if (open_line && *open_line != key) sink_.write(is_error, "\n");
    open_line = bytes.back() == '\n' ? std::nullopt : std::optional(key);
    if (!selection_.is_verbatim && last_header_ != key)
      sink_.header(fmt::format("== node {} (rank {}, attempt {})", source.node, source.task.rank,
                               source.task.attempt));
    last_header_ = key;
  }
  sink_.write(is_error, bytes);
}

void JobLogReader::skip_to(const Source& source, Cursor& cursor, std::uint64_t position,
                           const LogChunk& next) {
  flush(source, cursor);
  sink_.note(fmt::format("the output of job {1} (attempt {2}) is missing {0} here, because node {3} {4}",
                         text::count_of(position - cursor.position, "byte", "bytes"), source.task.job,
                         source.task.attempt, source.node, describe_gap(next)));
  missing_bytes_ += position - cursor.position;
  cursor.position = position;
}

}  // namespace troupe::jobs
