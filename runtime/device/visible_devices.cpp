#include "runtime/device/visible_devices.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "core/text/strings.h"

namespace troupe {
namespace {

constexpr std::string_view kAllDevices = "all";

// Returns the hexadecimal digits of "GPU-1234-ab" or "MIG-1234-ab", and an empty string for an index.
std::string uuid_digits(std::string_view name) {
  if (!name.starts_with("GPU-") && !name.starts_with("MIG-")) return {};
  std::string digits(name.substr(4));
  std::erase(digits, '-');
  return digits;
}

}  // namespace

std::string visible_devices() {
  const char* list = std::getenv("CUDA_VISIBLE_DEVICES");
  return list != nullptr ? list : std::string(kAllDevices);
}

bool is_visible_to(std::string_view other, std::string_view own, int index, std::string_view identity) {
  if (other == kAllDevices) return true;
  std::string name = std::to_string(index);
  if (own != kAllDevices) {
    auto entries = text::split(own, ',');
    auto position = static_cast<std::size_t>(index);
    name = position < entries.size() ? entries[position] : "";
  }
  std::string uuid = uuid_digits(identity);
  auto entries = text::split(other, ',');
  return std::any_of(entries.begin(), entries.end(), [&](const std::string& entry) {
    std::string prefix = uuid_digits(entry);
    return entry == name || (!prefix.empty() && uuid.starts_with(prefix));
  });
}

}  // namespace troupe
