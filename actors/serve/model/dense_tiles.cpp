#include "actors/serve/model/dense_tiles.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <numeric>

namespace troupe::serve {

namespace {

constexpr std::size_t kBlock = 128;

// Where a row has zeros: a bit for each of its first inputs, in whatever order is quick.
using Zeros = std::array<std::uint64_t, 8>;
constexpr std::size_t kComparedAtOnce = 128, kMostCompared = 8 * sizeof(Zeros);

Zeros zeros_of(const float* row, std::size_t inputs) {
  using Four = std::uint32_t __attribute__((vector_size(16)));
  Zeros out{};
  for (std::size_t part = 0; part < std::min(inputs, kMostCompared) / kComparedAtOnce; ++part) {
    Four bits{};
#pragma GCC unroll 8
    for (int bit = 0; bit < 32; ++bit, row += 4) {
      Four some;
      std::memcpy(&some, row, sizeof some);
      bits = bits + bits - Four(some == 0);  // true is -1
    }
    std::memcpy(&out[2 * part], &bits, sizeof bits);
  }
  return out;
}

// Which of the candidates shares the most of them.
#ifdef __x86_64__
[[gnu::target("popcnt")]]
#endif
std::size_t
most_alike(const Zeros& zeros, std::span<const Zeros> candidates) {
  std::size_t best = 0;
  int most = 0;
  for (std::size_t c = 0; c < candidates.size(); ++c) {
    int shared = 0;
#pragma GCC unroll 8
    for (std::size_t i = 0; i < zeros.size(); ++i)
      shared += __builtin_popcountll(zeros[i] & candidates[c][i]);
    best = shared > most ? c : best;
    most = std::max(most, shared);
  }
  return best;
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
  bool keeps_zeros;
};

template <std::size_t Rows>
TileWord* pack(const Tile& tile, Block block, TileWord* to) {
  const float* from[Rows];
#pragma GCC unroll 16
  for (std::size_t r = 0; r < Rows; ++r) from[r] = block.rows + tile.rows[r] * block.inputs;
#pragma GCC unroll 4
  for (std::size_t i = block.begin; i < block.end; ++i) {
    std::uint32_t any = block.keeps_zeros ? 1 : 0;
    to->offset = static_cast<std::uint32_t>(i * kPanel * sizeof(float));
#pragma GCC unroll 16
    for (std::size_t r = 0; r < Rows; ++r) any |= std::bit_cast<std::uint32_t>(to[1 + r].value = from[r][i]);
    to += static_cast<std::size_t>(any != 0) * (1 + Rows);  // a branch would be guessed wrong too often
  }
  return to;
}

constexpr std::array kPackByRows = {pack<1>, pack<2>, pack<3>};

}  // namespace

Tiles::Tiles(const float* rows, std::size_t count, std::size_t inputs, bool keeps_zeros)
    : count_((count + kTileRows - 1) / kTileRows),
      block_size_(count_ > 1 ? kBlock : std::max(inputs, kBlock)),
      words_(new TileWord[(count + count_) * inputs]) {
  choose(rows, count, inputs);
  begins_.reserve((inputs / block_size_ + 1) * count_ + 1);
  begins_.push_back(words_.get());
  for (std::size_t i = 0; i < inputs; i += block_size_) {
    Block block{rows, inputs, i, std::min(i + block_size_, inputs), keeps_zeros};
    for (const Tile& tile : all())
      begins_.push_back(kPackByRows[tile.count - 1](tile, block, begins_.back()));
  }
}

void Tiles::choose(const float* rows, std::size_t count, std::size_t inputs) {
  std::array<std::uint8_t, kMostTiles * kTileRows> order{};
  std::iota(order.begin(), order.end(), 0);
  bool compares = count_ > 1 && inputs >= kComparedAtOnce && counts_bits_quickly();
  std::vector<Zeros> zeros(compares ? count : 0);
  for (std::size_t row = 0; row < zeros.size(); ++row) zeros[row] = zeros_of(rows + row * inputs, inputs);
  for (std::size_t t = 0, first = 0; t < count_; first += tiles_[t++].count) {
    // Of one size, rather than full ones and a single row, whose few sums would wait for each other.
    std::size_t size = (count - first) / (count_ - t);
    for (std::size_t next = first + 1; compares && next < first + size; ++next) {
      std::size_t best = next + most_alike(zeros[first], std::span(zeros).subspan(next));
      for (std::size_t i = 0; i < zeros[first].size(); ++i) zeros[first][i] &= zeros[best][i];
      zeros[best] = zeros[next];
      std::swap(order[next], order[best]);
    }
    tiles_[t].count = static_cast<std::uint8_t>(size);
    for (std::size_t r = 0; r < std::min(size, kTileRows); ++r) tiles_[t].rows[r] = order[first + r];
  }
}

}  // namespace troupe::serve
