// The parameter values of sweeps, which use the value type of settings files.
#pragma once

#include <optional>

#include "actors/support/settings/value.h"

namespace troupe::sweep {

using settings::JsonText;
using settings::Parameters;
using settings::quote_json;
using settings::show;
using settings::show_number;
using settings::to_json;
using settings::Value;

// Returns the value of an integer or floating-point number.
std::optional<double> as_number(const Value& value);
// Compares numbers by value, so that 1 equals 1.0.
bool same_value(const Value& a, const Value& b);
// Formats a value for a command line as Python's str() does: 1.0, 1e-05, True, None. Lists and mappings are
// JSON.
std::string format_value(const Value& value);
// Like format_value(), but lists and mappings are written as in Python too: [True, None, 'a'].
std::string format_as_python(const Value& value);
// Returns the value as JSON, or null if it is not finite.
std::string json_number(double number);

}  // namespace troupe::sweep
