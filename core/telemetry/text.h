// Texts and numbers as both Prometheus and JSON read them. Pure.
#pragma once

#include <string>
#include <string_view>

namespace troupe::telemetry {

// In quotes, of the first `most` bytes. Control characters but the line break become blanks, and what is no
// UTF-8 a question mark: one odd name would else spoil a whole answer.
std::string quote(std::string_view text, std::size_t most = 2000);
std::string number(double value);  // the shortest that reads back; "inf" and "nan" are no JSON
// Whether `words` occur, in small or capital letters.
bool mentions(std::string_view text, std::string_view words);

}  // namespace troupe::telemetry
