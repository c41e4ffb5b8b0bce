// Amounts and resources as people write them: "0.5", "tpu=1". Any thread.
#pragma once

#include <string>
#include <utility>

#include "core/base/error.h"

namespace troupe {

// A plain decimal number, not negative.
Result<double> parse_amount(const std::string& text);
// "NAME=AMOUNT"; the name is made of letters, digits, '_', '-', '.' and '/', and is none of cpu, gpu and
// memory.
Result<std::pair<std::string, double>> parse_resource(const std::string& text);

}  // namespace troupe
