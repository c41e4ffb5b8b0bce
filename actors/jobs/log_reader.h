// Reads the output of a batch job, attempt by attempt, and reports every part that is missing or left out.
//
// Thread: the client's. Errors: HeadFailed, after which read() can be repeated without duplicating output,
// and Failure for an attempt or rank that does not exist, or after the deadline.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <map>

#include "actors/jobs/log_chunks.h"
#include "actors/jobs/session.h"

namespace troupe::jobs {

struct LogSelection {
  // These two limit the existing output of each node. They do not limit what follows.
  std::optional<std::uint32_t> lines;
  std::optional<std::uint64_t> bytes;
  std::optional<std::uint32_t> attempt;
  std::optional<std::uint32_t> rank;
  bool follows = false;
  // Keeps standard error apart from standard output, and adds no headers for nodes.
  bool is_verbatim = false;
  std::optional<std::chrono::steady_clock::time_point> deadline;  // It is checked before each node is read.
};

using WriteOutput = std::function<void(bool is_error, std::string_view bytes)>;

struct LogSink {
  WriteOutput write;
  std::function<void(const std::string& line)> header;
  std::function<void(const std::string& sentence)> note;
  std::string hint;  // It explains how to get the output that the selection omits.
};

class JobLogReader {
 public:
  JobLogReader(const LogSelection& selection, LogSink sink) : selection_(selection), sink_(std::move(sink)) {}

  // Passes new output to the sink, and returns whether there was any. `job` has its history, and was fetched
  // before this call. With `nodes_may_return`, a follower waits for the node of an ended attempt instead of
  // skipping output.
  bool read(HeadClient& client, const BatchJob& job, bool nodes_may_return = false);
  // Returns whether all selected output of a job in this state has been read.
  bool is_done(const BatchJob& job) const;
  // Returns how much of the selected output was no longer available.
  std::uint64_t missing_bytes() const { return missing_bytes_; }

 private:
  struct Cursor {
    std::uint64_t position = 0;
    std::array<std::string, 2> partial_lines;  // Of standard output and standard error.
  };
  struct Source {
    TaskName task;
    std::string node;
    bool has_peers = false;  // Other nodes write to the same sink.
    bool has_ended = false;
    bool has_exited = false;  // The attempt has an exit status, so its command did run.
    bool can_wait = false;    // A later read may get output that is missing now.
  };
  using Key = std::pair<std::uint32_t, std::uint32_t>;  // An attempt and a rank.

  std::vector<std::uint32_t> ranks_of(const JobAttempt& attempt) const;
  void check_selection(const BatchJob& job) const;
  void check_deadline(std::uint64_t job) const;
  void find_starts(HeadClient& client, const BatchJob& job);
  bool read_attempt(HeadClient& client, const BatchJob& job, const JobAttempt& attempt,
                    bool nodes_may_return);
  // Returns whether it has read all that the task has written so far, or has reported it as missing.
  bool read_task(HeadClient& client, const Source& source);
  void add_piece(const Source& source, Cursor& cursor, const LogChunk::Piece& piece);
  void flush(const Source& source, Cursor& cursor);
  void emit(const Source& source, bool is_error, std::string_view bytes);
  void skip_to(const Source& source, Cursor& cursor, std::uint64_t position, const LogChunk& next);

  LogSelection selection_;
  LogSink sink_;
  std::map<Key, Cursor> cursors_;
  std::uint64_t missing_bytes_ = 0;
  bool has_started_ = false;
  bool has_new_output_ = false;
  std::uint32_t next_attempt_ = 1;  // All earlier attempts have been read.
  std::optional<Key> last_header_;
  std::array<std::optional<Key>, 2> open_lines_;  // The task whose last line in each stream is unterminated.
};

struct StreamedLog {
  BatchJob job;  // As it was before the last read.
  std::uint64_t missing_bytes = 0;
};

// These two print headers and notes to standard error.
StreamedLog stream_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection,
                           const WriteOutput& write);
// Passes on the output as if the job ran in this process, and returns the finished job. A gap in the output
// must not look like success, so it then throws Unavailable.
BatchJob relay_job_log(JobSession& session, std::uint64_t id, const WriteOutput& write);

}  // namespace troupe::jobs
