#include "actors/train/checkpoint/chunk.h"

#include <zstd.h>

#include <vector>

namespace troupe::train {
namespace {

constexpr int kLevel = 1;  // higher ones hardly make floats smaller

}  // namespace

std::string pack(std::span<const std::byte> elements, std::size_t width) {
  std::size_t count = elements.size() / width;
  std::vector<std::byte> planes(elements.size());
  for (std::size_t plane = 0; plane < width; ++plane) {
    for (std::size_t i = 0; i < count; ++i) planes[plane * count + i] = elements[i * width + plane];
  }
  std::string out(ZSTD_compressBound(planes.size()), 0);
  out.resize(ZSTD_compress(out.data(), out.size(), planes.data(), planes.size(), kLevel));
  return out;
}

bool unpack(const std::string& bytes, std::span<std::byte> elements, std::size_t width) {
  std::size_t count = elements.size() / width;
  std::vector<std::byte> planes(elements.size());
  if (ZSTD_decompress(planes.data(), planes.size(), bytes.data(), bytes.size()) != planes.size())
    return false;
  for (std::size_t plane = 0; plane < width; ++plane) {
    for (std::size_t i = 0; i < count; ++i) elements[i * width + plane] = planes[plane * count + i];
  }
  return true;
}

std::string pack(std::span<const float> numbers) { return pack(std::as_bytes(numbers), sizeof(float)); }

bool unpack(const std::string& bytes, std::span<float> numbers) {
  return unpack(bytes, std::as_writable_bytes(numbers), sizeof(float));
}

}  // namespace troupe::train
