// The default progress display of a data pipeline: a status line on a terminal, and a final warning about
// malformed records everywhere.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "troupe/data.h"
#include "troupe/text.h"

namespace troupe::data {

std::string describe_inputs(const std::map<Format, std::size_t>& files_by_format);
std::string describe_skipped(const std::vector<std::string>& paths);

void show_progress(text::StatusLine& status, const Report& report, double seconds, std::size_t readers,
                   bool is_end);

}  // namespace troupe::data
