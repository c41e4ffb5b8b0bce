// Encodes the chunks of a checkpoint. The first bytes of all elements are followed by their second bytes and
// so on, which groups the bytes that hardly differ, and the result is compressed. Pure.
#pragma once

#include <cstddef>
#include <span>
#include <string>

namespace troupe::train {

inline constexpr std::size_t kChunk = std::size_t{1} << 20;  // The maximum number of elements.

std::string pack(std::span<const float> numbers);
// Returns false unless the bytes encode exactly this many elements.
bool unpack(const std::string& bytes, std::span<float> numbers);
// The same for elements of `width` bytes.
std::string pack(std::span<const std::byte> elements, std::size_t width);
bool unpack(const std::string& bytes, std::span<std::byte> elements, std::size_t width);

}  // namespace troupe::train
