// The messages between the controller of a sweep and the workers that run its trials.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/sweep/state/directive.h"
#include "actors/sweep/state/record.h"

namespace troupe::sweep {

struct Assignment {
  std::uint32_t trial = 0, attempt = 0;  // Trial 0 means that there is nothing to run now.
  std::int64_t until = 0;                // The step at which it may stop, or 0 to run to completion.
  Point at;
  Progress progress;
  Source usual_source = Source::none;
};

// A message without reports asks for the trial's directive.
struct Message {
  std::uint32_t worker = 0, trial = 0, attempt = 0;
  std::vector<Report> reports;
  std::vector<std::string> notices;  // The user sees one notice for each distinct first line.
  std::vector<std::string> code;     // Files of the program that the trial has read.
  std::string sharing;               // It describes a read of another trial's file.
  bool ended = false;
  Ending ending = Ending::complete;
  std::string note;
  bool wants_next = false;
};

struct Answer {
  Directive directive;
  Assignment next;
};

}  // namespace troupe::sweep
