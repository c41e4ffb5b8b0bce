// Finds metrics and counters in one line of a trial's output or results file.
//
// The functions are pure, and any thread may call them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "actors/sweep/config/config.h"
#include "actors/sweep/state/report.h"

namespace troupe::sweep {

// The program's own counter, such as its epoch.
struct Counter {
  double value = 0;
  bool is_step = false;  // "epoch=3" sets the step of a report. "Epoch 3" only tells reports apart.
  int priority = 0;      // Of several counters in a line, the highest is used.
};

inline constexpr int kLoggedStepPriority = 3;  // Of the step that a script passes to wandb.log().

struct Readings {
  Metrics metrics;               // It includes the sweep's metric if `source` is set.
  Source source = Source::none;  // Where the sweep's metric came from.
  std::optional<Counter> counter;
  std::string shape;  // The words up to the metric, which tell different kinds of lines apart.
  // The line's other values of the metric's name, such as "val loss" for the metric loss, by their shapes.
  Metrics rivals;
  std::string run;      // A label such as "fold 2".
  std::string indexes;  // The integers before the metric that do not measure progress, such as "class 3".
  bool shows_progress = false;  // An integer before the metric does, such as "episode 3".
  Metrics labeled;              // The values after a colon, which are prose in most lines.
  bool may_be_prose = false;    // As in "loss 3 times".

  // These are the fields that Troupe's Python hooks write.
  std::string origin, notice, failure, event_file;
  bool announces_logger = false;
};

// Reads "loss=0.25", "Loss: 25/100", "{'loss': '0.25'}" and similar text.
Readings read_text(const Plan& plan, std::string_view line);
// Converts a row of a table such as "| loss | 0.25 |" into "loss: 0.25", and returns other lines unchanged.
// As in Stable-Baselines3, a row such as "| train/ | |" sets the `section` of the following names.
std::string text_of_table_row(const Plan& plan, const std::string& line, std::string& section);
// Reads a JSON object, whose nested keys are joined with dots. Returns nothing for any other text.
std::optional<Readings> read_json(const Plan& plan, std::string_view line, Source source);
// Reads the number at the start of the text, as in "0.5,", "tensor(0.5)" or "1,234.5". A fraction such as
// 25/100 is divided, unless it is a counter.
std::optional<double> read_number(std::string_view text, bool is_counter = false);
std::string without_escape_codes(std::string_view line);
// Adds or replaces a value.
void set_metric(Metrics& metrics, const std::string& name, double value);

}  // namespace troupe::sweep
