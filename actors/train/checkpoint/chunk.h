// Numbers as they lie in a checkpoint: their first bytes, which hardly differ, then their second, and so on,
// compressed. Pure.
#pragma once

#include <cstddef>
#include <span>
#include <string>

namespace troupe::train {

inline constexpr std::size_t kChunk = std::size_t{1} << 20;  // numbers at most

std::string pack(std::span<const float> numbers);
// False: the bytes are not those of as many numbers.
bool unpack(const std::string& bytes, std::span<float> numbers);
// The same for elements of `width` bytes.
std::string pack(std::span<const std::byte> elements, std::size_t width);
bool unpack(const std::string& bytes, std::span<std::byte> elements, std::size_t width);

}  // namespace troupe::train
