// Parses the cells of a CSV table, as spreadsheets write them. Pure and thread-safe. Internal to gcs/queue.
#pragma once

#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe::gcs::cells {

char separator_of(const std::string& line);
std::vector<std::string> split(const std::string& line, char separator);
std::string plain_name(std::string name);  // "Job ID" becomes job_id.
// Accepts a decimal point or comma. Fails with invalid_argument for invalid or ambiguous text, such as 1,500.
Result<double> read_number(const std::string& text, char separator);

}  // namespace troupe::gcs::cells
