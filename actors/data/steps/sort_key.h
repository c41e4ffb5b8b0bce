// Encodes the fields of a record as bytes that compare as the records should be ordered. Pure.
#pragma once

#include <string>

#include "troupe/detail/record_functions.h"

namespace troupe::data {

// `settings` are those of a sort step. A missing field sorts as null. Throws MalformedRecord for a list or an
// object.
std::string sort_key_of(const Record& record, const Record& settings);

}  // namespace troupe::data
