// The messages about a pipeline's inputs, progress and result. All functions are pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "troupe/data.h"

namespace troupe::data {

std::string describe_inputs(const std::map<Format, std::size_t>& files_by_format);
std::string describe_skipped(const std::vector<std::string>& paths);
double fraction_done(const Report& report);  // Estimates the share of the input that has passed all steps.
std::string describe_progress(const Report& report, double seconds, std::size_t readers);
// Returns, for example, "filter score: 100 -> 80 records (2 malformed)".
std::string describe_step(const StepReport& step);
// Returns one line for each step and one about malformed records. It is empty if there are neither.
std::string describe_result(const Report& report);

}  // namespace troupe::data
