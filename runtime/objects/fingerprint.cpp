#include "runtime/objects/fingerprint.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <atomic>

namespace troupe {
namespace {

constinit std::atomic<bool> hashes_whole_objects{false};

}  // namespace

std::uint32_t fingerprint_bytes(const std::byte* bytes, std::uint64_t size) {
  constexpr std::uint64_t kSamples = 8, kSampleSize = 32;
  std::uint64_t length = std::min(size, kSampleSize), hash = size;
  if (bytes != nullptr && hashes_whole_objects.load(std::memory_order_relaxed)) {
    hash = XXH3_64bits(bytes, size);
  } else {
    for (std::uint64_t i = 0; i < kSamples && bytes != nullptr; ++i)
      hash = XXH3_64bits_withSeed(bytes + (size - length) * i / (kSamples - 1), length, hash);
  }
  return std::max<std::uint32_t>(static_cast<std::uint32_t>(hash), 1);
}

void fingerprint_whole_objects() { hashes_whole_objects = true; }

}  // namespace troupe
