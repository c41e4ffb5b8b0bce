// Prints an event of the training on standard error. Thread-safe.
#pragma once

#include <cstdio>
#include <string>

namespace troupe::train {

inline void announce(const std::string& text) { std::fprintf(stderr, "%s\n", text.c_str()); }

}  // namespace troupe::train
