#include "actors/serve/model/dense_tiles.h"

#ifdef __x86_64__
#include <xmmintrin.h>
#endif

#include <algorithm>
#include <bit>
#include <numeric>

namespace troupe::serve {
namespace {

using Bits = std::uint64_t;  // A bit mask of the inputs that are not skipped. The first input is bit 0.
constexpr std::size_t kBits = 64, kBlock = 2 * kBits;
constexpr std::size_t kMaxCompared = 8;  // Comparing more masks costs more time than it saves.

Bits not_zero(const float* numbers, std::size_t count) {
  Bits bits = 0;
#ifdef __x86_64__
  if (count == kBits) {
#pragma GCC unroll 16
    for (std::size_t i = 0; i < kBits; i += 4)
      bits |= static_cast<Bits>(_mm_movemask_ps(_mm_cmpneq_ps(_mm_loadu_ps(numbers + i), _mm_setzero_ps())))
              << i;
    return bits;
  }
#endif
  for (std::size_t i = 0; i < count; ++i) bits |= static_cast<Bits>(numbers[i] != 0) << i;
  return bits;
}

bool counts_bits_quickly() {
#ifdef __x86_64__
  return __builtin_cpu_supports("popcnt") != 0;
#else
  return true;
#endif
}

struct Block {
  const float* rows;
  std::size_t inputs, begin, end;
};

template <std::size_t Rows>
TileWord* pack(const Tile& tile, const Bits* counting, Block block, TileWord* to) {
  const float* from[Rows];
#pragma GCC unroll 16
  for (std::size_t r = 0; r < Rows; ++r) from[r] = block.rows + tile.rows[r] * block.inputs;
  for (std::size_t first = block.begin; first < block.end; first += kBits) {
    for (Bits left = counting[first / kBits]; left != 0; left &= left - 1) {
      std::size_t i = first + static_cast<std::size_t>(std::countr_zero(left));
      (to++)->offset = static_cast<std::uint32_t>(i * kPanel * sizeof(float));
#pragma GCC unroll 16
      for (std::size_t r = 0; r < Rows; ++r) (to++)->value = from[r][i];
    }
  }
  return to;
}

constexpr std::array kPackByRows = {pack<1>, pack<2>, pack<3>};

}  // namespace

// The masks of the inputs that each row needs. The first row of a tile also gets those of the other rows.
class Tiles::Counting {
 public:
  Counting(const float* rows, std::size_t count, std::size_t inputs, Rules rules)
      : each_((inputs + kBits - 1) / kBits), all_(count * each_) {
    Bits* to = all_.data();
    for (const float* row = rows; row != rows + count * inputs; row += inputs) {
      for (std::size_t i = 0; i < inputs; i += kBits) {
        std::size_t size = std::min(kBits, inputs - i);
        *to++ = rules.keeps_zeros ? ~Bits{0} >> (kBits - size) : not_zero(row + i, size);
      }
    }
  }
  const Bits* of(std::size_t row) const { return &all_[row * each_]; }
  void add_to(std::size_t row, const Bits* others) {
    for (std::size_t i = 0; i < each_; ++i) all_[row * each_ + i] |= others[i];
  }

  // Returns the index of the candidate whose mask differs from the row's in the fewest inputs.
#ifdef __x86_64__
  [[gnu::target("popcnt")]]
#endif
  std::size_t closest_to(std::size_t row, std::span<const std::uint8_t> candidates) const {
    std::size_t best = 0, compared = std::min(each_, kMaxCompared);
    int fewest = INT32_MAX;
    for (std::size_t c = 0; c < candidates.size(); ++c) {
      int differing = 0;
      for (std::size_t i = 0; i < compared; ++i)
        differing += __builtin_popcountll(of(row)[i] ^ of(candidates[c])[i]);
      best = differing < fewest ? c : best;
      fewest = std::min(fewest, differing);
    }
    return best;
  }

 private:
  std::size_t each_;
  std::vector<Bits> all_;
};

Tiles::Tiles(const float* rows, std::size_t count, std::size_t inputs, Rules rules)
    : count_((count + rules.rows - 1) / rules.rows),
      block_size_(count_ > 1 ? kBlock : std::max(inputs, kBlock)),
      words_(new TileWord[(count + count_) * inputs]) {
  Counting counting(rows, count, inputs, rules);
  choose(counting, count);
  begins_.reserve((inputs / block_size_ + 1) * count_ + 1);
  begins_.push_back(words_.get());
  for (std::size_t i = 0; i < inputs; i += block_size_) {
    Block block{rows, inputs, i, std::min(i + block_size_, inputs)};
    for (const Tile& tile : all())
      begins_.push_back(kPackByRows[tile.count - 1](tile, counting.of(tile.rows[0]), block, begins_.back()));
  }
}

void Tiles::choose(Counting& counting, std::size_t count) {
  std::array<std::uint8_t, kMaxTiles * kMaxTileRows> order{};
  std::iota(order.begin(), order.end(), 0);
  bool compares = count_ > 1 && counts_bits_quickly();
  for (std::size_t t = 0, first = 0; t < count_; first += tiles_[t++].count) {
    // Tiles have equal sizes, because the few sums of a single remaining row would wait for each other.
    std::size_t size = (count - first) / (count_ - t);
    for (std::size_t next = first + 1; next < first + size; ++next) {
      std::span left(&order[next], count - next);
      if (compares) std::swap(left[0], left[counting.closest_to(order[first], left)]);
      counting.add_to(order[first], counting.of(left[0]));
    }
    tiles_[t].count = static_cast<std::uint8_t>(size);
    for (std::size_t r = 0; r < std::min(size, kMaxTileRows); ++r) tiles_[t].rows[r] = order[first + r];
  }
}

}  // namespace troupe::serve
