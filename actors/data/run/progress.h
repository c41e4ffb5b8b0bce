// The default progress display of a data pipeline: a status line on a terminal, and a final warning about
// malformed records everywhere.
#pragma once

#include <cstddef>

#include "troupe/data.h"
#include "troupe/text.h"

namespace troupe::data {

void show_progress(text::StatusLine& status, const Report& report, double seconds, std::size_t readers,
                   bool is_end);

}  // namespace troupe::data
