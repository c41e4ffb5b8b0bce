// Records cheaply whether this process has ever learned that one of its objects is lost. Thread-safe.
#pragma once

#include <atomic>

namespace troupe {

inline constinit std::atomic<bool> has_lost_objects{false};

}  // namespace troupe
