#include "actors/train/checkpoint/chunk.h"

#include <zstd.h>

#include <memory>
#include <vector>

namespace troupe::train {
namespace {

constexpr int kLevel = 1;  // Higher levels hardly compress floats better.

// Compilers vectorize a loop at -O2 only if its length is a constant.
constexpr std::size_t kBlockElements = 64;

void split_block(const std::byte* __restrict elements, std::byte* __restrict first,
                 std::byte* __restrict second, std::byte* __restrict third, std::byte* __restrict fourth) {
  for (std::size_t i = 0; i < kBlockElements; ++i) {
    first[i] = elements[4 * i];
    second[i] = elements[4 * i + 1];
    third[i] = elements[4 * i + 2];
    fourth[i] = elements[4 * i + 3];
  }
}

void join_block(std::byte* __restrict elements, const std::byte* __restrict planes, std::size_t count) {
  for (std::size_t i = 0; i < kBlockElements; ++i) {
    elements[4 * i] = planes[i];
    elements[4 * i + 1] = planes[count + i];
    elements[4 * i + 2] = planes[2 * count + i];
    elements[4 * i + 3] = planes[3 * count + i];
  }
}

// Returns the number of leading elements that the functions above can convert.
std::size_t count_in_blocks(std::size_t count, std::size_t width) {
  return width == 4 ? count - count % kBlockElements : 0;
}

}  // namespace

std::string pack(std::span<const std::byte> elements, std::size_t width) {
  std::size_t count = elements.size() / width;
  std::vector<std::byte> planes(elements.size());
  std::size_t in_blocks = count_in_blocks(count, width);
  for (std::size_t i = 0; i < in_blocks; i += kBlockElements)
    split_block(&elements[4 * i], &planes[i], &planes[count + i], &planes[2 * count + i],
                &planes[3 * count + i]);
  for (std::size_t plane = 0; plane < width; ++plane) {
    for (std::size_t i = in_blocks; i < count; ++i) planes[plane * count + i] = elements[i * width + plane];
  }
  std::string out(ZSTD_compressBound(planes.size()), 0);
  out.resize(ZSTD_compress(out.data(), out.size(), planes.data(), planes.size(), kLevel));
  return out;
}

bool unpack(const std::string& bytes, std::span<std::byte> elements, std::size_t width) {
  std::size_t count = elements.size() / width;
  auto planes = std::make_unique_for_overwrite<std::byte[]>(elements.size());
  if (ZSTD_decompress(planes.get(), elements.size(), bytes.data(), bytes.size()) != elements.size())
    return false;
  std::size_t in_blocks = count_in_blocks(count, width);
  for (std::size_t i = 0; i < in_blocks; i += kBlockElements) join_block(&elements[4 * i], &planes[i], count);
  for (std::size_t plane = 0; plane < width; ++plane) {
    for (std::size_t i = in_blocks; i < count; ++i) elements[i * width + plane] = planes[plane * count + i];
  }
  return true;
}

std::string pack(std::span<const float> numbers) { return pack(std::as_bytes(numbers), sizeof(float)); }

bool unpack(const std::string& bytes, std::span<float> numbers) {
  return unpack(bytes, std::as_writable_bytes(numbers), sizeof(float));
}

}  // namespace troupe::train
