// Lets torchrun honor a grace period. By default, it kills its workers 30 seconds after SIGTERM.
#pragma once

#include <chrono>
#include <string>

namespace troupe {

inline constexpr const char* kTorchrunTimeoutVariable = "TORCH_ELASTIC_SHUTDOWN_TIMEOUT";

// Returns the value for that variable, or an empty string if its default suffices.
inline std::string torchrun_timeout(std::chrono::milliseconds grace_period) {
  auto seconds = std::chrono::ceil<std::chrono::seconds>(grace_period).count();
  return seconds > 30 ? std::to_string(seconds) : "";
}

}  // namespace troupe
