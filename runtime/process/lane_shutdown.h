// Stops lanes within a time limit. Call it from a thread that belongs to no lane.
#pragma once

#include <chrono>
#include <memory>
#include <span>
#include <string>

#include "runtime/lane/lane.h"

namespace troupe {

// Waits until the deadline, but at least 1 s. If user code has not returned by then, this logs its name,
// abandons its lane and returns false. The lanes and their directory must then never be destroyed.
bool stop_lanes(std::span<const std::unique_ptr<Lane>> lanes, const std::string& why,
                std::chrono::steady_clock::time_point deadline);

}  // namespace troupe
