#include "core/base/test_timer.h"

#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace troupe {

std::chrono::seconds test_timer(const char* variable, std::chrono::seconds usual) noexcept {
  constexpr int kMaxTimerSeconds = 3600;
  const char* value = std::getenv(variable);
  if (value == nullptr) return usual;
  const std::string_view digits = value;
  int count = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), count);
  if (error == std::errc() && end == digits.end() && count >= 1 && count <= kMaxTimerSeconds)
    return std::chrono::seconds(count);
  std::fprintf(stderr, "troupe: %s is ignored, because it must be an integer from 1 to %d, got '%s'\n",
               variable, kMaxTimerSeconds, value);
  return usual;
}

}  // namespace troupe
