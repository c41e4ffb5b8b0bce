// A report of a trial's metrics, and its position in the trial's progress.
//
// These are plain data, which any thread may use.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace troupe::sweep {

using Metrics = std::vector<std::pair<std::string, double>>;

// Where a value of the metric was found, from the least to the most trusted. A trial's result comes from the
// most trusted source that it uses. The journal stores these numbers.
enum class Source : std::uint8_t {
  none = 0,
  echo = 10,          // The value of a parameter that has the metric's name.
  returned = 15,      // The result of a Hydra function, which has no name.
  progress_bar = 20,  // A line that is redrawn with carriage returns.
  training = 30,      // "Train accuracy: 0.99" for the metric accuracy.
  loose = 40,         // "loss 0.25", or "val loss=0.25" for the metric loss.
  printed = 50,
  tensorboard_training = 55,  // An event file in a directory such as logs/train.
  tensorboard = 60,
  other_run = 65,   // wandb.log() in a run that is not the sweep's, such as that of a fold.
  other_rank = 70,  // wandb.log() in a process whose rank is not 0.
  logged = 80,      // wandb.log(), the results file, or Trial::report().
  pattern = 90,     // The user's regular expression.
};

inline bool is_printed(Source source) { return source <= Source::printed; }

// Those metrics of a report that the trial wrote after its preceding report, and that describe that one's
// step.
struct LateMetrics {
  std::int64_t step = 0;
  std::vector<std::string> names;
};

struct Report {
  std::int64_t step = 0;
  Metrics metrics;
  // The program's own counter, such as its epoch. It tells whether a later attempt continues from a
  // checkpoint.
  std::optional<double> label = {};
  Source source = Source::logged;
  bool is_numbered = false;  // That counter, rather than the number of reports, gave the step.
  std::string origin = {};   // The line or call. Only the first report from a source has it.
  LateMetrics late = {};
};

// The progress of a trial's earlier attempts.
struct Progress {
  struct Mark {
    std::int64_t step = 0;
    std::optional<double> label = {};
  };
  Mark last;
  Mark checkpoint;  // The report after which the trial was last paused.
  bool counts_from_zero = false;
};

}  // namespace troupe::sweep
