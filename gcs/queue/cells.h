// The cells of a table in text, as spreadsheets and people write them. Internal to gcs/queue.
//
// Pure; any thread.
#pragma once

#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe::gcs::cells {

char separator_of(const std::string& line);
std::vector<std::string> split(const std::string& line, char separator);
std::string plain_name(std::string name);  // "Job ID" is job_id
// With a decimal point or comma. InvalidArgument: it is none, or may be read in two ways, as 1,500.
Result<double> read_number(const std::string& text, char separator);

}  // namespace troupe::gcs::cells
