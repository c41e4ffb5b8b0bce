// The default of `troupe head --heartbeat-timeout`.
#pragma once

#include <chrono>

namespace troupe::tools {

#ifdef __SANITIZE_THREAD__
// ThreadSanitizer stops a process for seconds while it symbolizes a report, even one that it then suppresses.
inline constexpr std::chrono::milliseconds kDefaultHeartbeatTimeout = std::chrono::seconds(15);
#else
inline constexpr std::chrono::milliseconds kDefaultHeartbeatTimeout = std::chrono::seconds(1);
#endif

}  // namespace troupe::tools
