// Formats sizes. Any thread may call this.
#pragma once

#include <string>

namespace troupe {

// Returns a size in binary units with at most one decimal: "512B", "1.5GiB" or "100MiB".
std::string describe_bytes(double bytes);

}  // namespace troupe
