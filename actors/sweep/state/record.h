// The records of a sweep's journal: each decision before it takes effect, and each report that was received.
// They are JSON, so that later releases and other programs can read them.
//
// Plain data; any thread. Reading an invalid record throws Failure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/sweep/config/config.h"
#include "actors/sweep/state/code_history.h"
#include "actors/sweep/state/report.h"
#include "actors/sweep/stopping/rule.h"

namespace troupe::sweep {

inline constexpr const char* kJournalKind = "troupe sweep 1";

inline constexpr const char* kDone = "done";  // The note of a sweep whose trials have all finished.

inline constexpr const char* kSharingAdvice =
    "write such files to $TROUPE_TRIAL_DIR, or list them under troupe.shared if they are a cache";

enum class Ending : std::uint8_t {
  complete,  // It finished successfully.
  failed,
  lost,         // Its process or node died. After repeated losses, the trial is blamed.
  interrupted,  // The entire sweep was interrupted.
  stopped,      // The sweep or the caller of `tell` ended it.
  timed_out,    // It exceeded trial_time.
};

struct Record {
  enum class Kind : std::uint8_t {
    plan,     // The first record: source.
    start,    // A trial starts or resumes: trial, attempt, until, at, parent.
    report,   // trial, attempt, step, metrics, late, label, metric_source, note (its origin), and verdict
    end,      // trial, attempt, ending, note
    close,    // No more trials start. The note has the reason.
    prior,    // A result of an earlier sweep, which only the searcher uses: at, metrics.
    reopen,   // The sweep continues although it was closed: max_trials (0 keeps the limit), retries_failed.
    code,     // The files of the program that are new or have changed for the next trials: files.
    sharing,  // A trial has read a file of another one: trial, note.
  };
  Kind kind = Kind::plan;
  std::uint32_t trial = 0, attempt = 0;
  std::uint32_t parent = 0;  // The trial whose checkpoint a new trial starts from.
  std::uint32_t max_trials = 0;
  bool retries_failed = false;
  std::int64_t step = 0, until = 0;
  std::optional<double> label;
  Source metric_source = Source::logged;
  Verdict verdict = Verdict::go_on;
  Ending ending = Ending::complete;
  double time = 0;  // In Unix seconds.
  Point at;
  Metrics metrics;
  LateMetrics late;
  FileDigests files;
  std::string note;
  PlanSource source;
};

std::string encode_record(const Record& record);
Record decode_record(std::string_view text);

}  // namespace troupe::sweep
