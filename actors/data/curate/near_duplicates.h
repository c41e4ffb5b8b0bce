// Texts that are nearly equal: MinHash (Broder 1997) with banding (Leskovec, Rajaraman, Ullman, Mining of
// Massive Datasets, 3.4). Bands find the texts that may be alike; all hashes then say whether they are, which
// they do far more sharply. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "troupe/detail/data_chain.h"

namespace troupe::data {

using Digest = std::array<std::uint64_t, 2>;

inline constexpr std::uint32_t kHashes = 128;

struct Bands {
  std::uint32_t count = 0, rows = 0;
  std::uint32_t equal = 0;  // hashes, of texts that are alike
};
// The fewest that find two of three pairs with just this similarity, and nearly all with more.
Bands bands_for(double similarity);

// A byte of each least hash.
using Sketch = std::array<std::uint8_t, kHashes>;
std::uint32_t equal_hashes(const Sketch& a, const Sketch& b);

// Of the text's runs of `words` words: half a digest for each band, and then the sketch.
void add_sketch(std::string_view text, const detail::Step& step, std::vector<Digest>& to);
inline std::size_t digests_of_sketch(std::uint32_t bands) {
  return (bands + 1) / 2 + sizeof(Sketch) / sizeof(Digest);
}
inline std::uint64_t band_in(std::span<const Digest> digests, std::uint32_t band) {
  return digests[band / 2][band % 2];
}
Sketch sketch_in(std::span<const Digest> digests);

}  // namespace troupe::data
