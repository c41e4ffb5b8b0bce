// The telemetry that a process sends to the head. Plain data.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace troupe::telemetry {

enum class Kind : std::uint8_t { counter, gauge, histogram };
using Labels = std::vector<std::pair<std::string, std::string>>;

struct Sample {
  Kind kind = Kind::counter;
  std::string name, labels, help;     // The labels are in Prometheus format, without braces.
  double value = 0;                   // A histogram's sum. NaN removes a gauge.
  std::vector<double> bounds;         // In ascending order.
  std::vector<std::uint64_t> counts;  // One count per bound, not cumulative, plus the overflow.
};

// An interval in a timeline.
struct Slice {
  std::string name, kind, detail;
  std::int64_t begin = 0, length = 0;  // Unix nanoseconds
  std::int32_t thread = 0;
  std::uint64_t from = 0, to = 0;  // An arrow leads from a slice's `to` to the slice with the same `from`.
};

// A status record in JSON, which the head stores for the dashboard without interpreting it.
struct Note {
  std::string board, key, text;  // Empty text removes the note.
  bool lasts = false;            // The note outlives its process.
};

struct Use {
  std::uint64_t process = 0;
  double cpu = 0;  // In CPUs.
  std::uint64_t memory = 0;
};

// The end of an activity that the head does not track itself.
struct Ending {
  std::string what, why;
  bool failed = false;
};

// A report is incremental: counters and histograms have the increase since the previous report.
struct Report {
  std::vector<Sample> samples;
  std::vector<Slice> slices;
  std::vector<Note> notes;
  std::vector<Use> uses;  // The resource usage of a node's workers.
  std::vector<Ending> endings;
  double price = 0;   // A node's price per hour.
  bool last = false;  // The process is exiting gracefully.

  bool empty() const {
    return samples.empty() && slices.empty() && notes.empty() && uses.empty() && endings.empty() && !last;
  }
};

}  // namespace troupe::telemetry
