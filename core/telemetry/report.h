// What a process tells the head about its work. Plain data.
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
  std::string name, labels, help;     // labels as Prometheus writes them, without the braces
  double value = 0;                   // of a histogram its sum; a gauge with NaN has none
  std::vector<double> bounds;         // rising
  std::vector<std::uint64_t> counts;  // up to each bound from the one before, and above the last
};

// A piece of a timeline.
struct Slice {
  std::string name, kind, detail;
  std::int64_t begin = 0, length = 0;  // Unix nanoseconds
  std::int32_t thread = 0;
  std::uint64_t from = 0, to = 0;  // an arrow leads from a slice's `to` to the slice with the same `from`
};

// How something stands, in JSON that the head keeps for the dashboard without knowing what it means.
struct Note {
  std::string board, key, text;  // no text: it is taken away
  bool lasts = false;            // beyond its process
};

struct Use {
  std::uint64_t process = 0;
  double cpu = 0;  // processors
  std::uint64_t memory = 0;
};

// Of something that the head does not know itself.
struct Ending {
  std::string what, why;
  bool failed = false;
};

// All of it is news: of counters and histograms what was added since the last one.
struct Report {
  std::vector<Sample> samples;
  std::vector<Slice> slices;
  std::vector<Note> notes;
  std::vector<Use> uses;  // of a node's workers
  std::vector<Ending> endings;
  double price = 0;   // of a node, for an hour
  bool last = false;  // the process ends in order

  bool empty() const {
    return samples.empty() && slices.empty() && notes.empty() && uses.empty() && endings.empty() && !last;
  }
};

}  // namespace troupe::telemetry
