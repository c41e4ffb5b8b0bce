// Encodes the records of a TensorBoard event file. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::tensorboard {

std::string version_event();  // The first record of a file.
std::string scalar_event(double time, std::int64_t step, std::string_view tag, float value);
std::uint32_t crc32c(std::string_view bytes);

}  // namespace troupe::tensorboard
