#include "troupe/order.h"

#include <algorithm>
#include <bit>

namespace troupe::order {

std::uint64_t mix(std::uint64_t a, std::uint64_t b) {
  std::uint64_t z = a + 0x9E3779B97F4A7C15u * (b + 1);
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9u;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBu;
  return z ^ (z >> 31);
}

// A Feistel network permutes the numbers with an even number of bits. It is applied again while the result is
// beyond the last sample (cycle walking).
std::uint64_t sample_at(std::uint64_t seed, std::uint64_t epoch, std::uint64_t position,
                        std::uint64_t count) {
  constexpr std::uint64_t kRounds = 6;
  int half = std::max(1, (static_cast<int>(std::bit_width(count - 1)) + 1) / 2);
  std::uint64_t mask = (std::uint64_t{1} << half) - 1, key = mix(seed, epoch);
  do {
    std::uint64_t left = position >> half, right = position & mask;
    for (std::uint64_t round = 0; round < kRounds; ++round) {
      std::uint64_t next = left ^ (mix(key + round, right) & mask);
      left = right;
      right = next;
    }
    position = left << half | right;
  } while (position >= count);
  return position;
}

std::vector<std::uint64_t> samples_between(std::uint64_t seed, std::uint64_t begin, std::uint64_t end,
                                           std::uint64_t count) {
  std::vector<std::uint64_t> out;
  out.reserve(end - begin);
  for (; begin < end; ++begin) out.push_back(sample_at(seed, begin / count, begin % count, count));
  return out;
}

}  // namespace troupe::order
