#include "actors/serve/model/dense_kernel.h"

#include <algorithm>
#include <cmath>

#include "actors/serve/model/dense_tiles.h"

namespace troupe::serve {
namespace {

using Wide = float __attribute__((vector_size(32)));  // what a register holds
// NOLINTNEXTLINE(modernize-use-using): there clang ignores the alignment
typedef float Unaligned __attribute__((vector_size(32), aligned(4), may_alias));
constexpr std::size_t kWide = sizeof(Wide) / sizeof(float);

struct Job {
  const Tiles& tiles;
  std::size_t inputs, outputs;
  const float *weights, *biases;
  float* to;
  float least;  // of a result: ReLU costs next to nothing here
};

// The sums stay in registers, if the loops are unrolled. They go over the inputs in their order, so that no
// number depends on the tile. `stride`: from a panel's weights to the next one's.
template <std::size_t Rows, std::size_t Parts>
[[gnu::always_inline]] inline void add_up(std::span<const TileWord> words, const float* weights,
                                          std::size_t stride, const float* ahead, Wide* kept) {
  Wide sums[Rows * Parts];
  const char* parts[Parts];
#pragma GCC unroll 16
  for (std::size_t p = 0; p < Parts; ++p) {
    parts[p] = reinterpret_cast<const char*>(weights + p / 2 * stride + p % 2 * kWide);
    asm("" : "+r"(parts[p]));  // or it is computed again for each input
  }
#pragma GCC unroll 16
  for (std::size_t i = 0; i < Rows * Parts; ++i) sums[i] = kept[i];
#pragma GCC unroll 2
  for (const TileWord *x = words.data(), *end = x + words.size(); x != end; x += 1 + Rows) {
    if constexpr (Rows > 1) __builtin_prefetch(reinterpret_cast<const char*>(ahead) + x->offset, 0, 2);
#pragma GCC unroll 16
    for (std::size_t p = 0; p < Parts; ++p) {
      Wide part = *reinterpret_cast<const Unaligned*>(parts[p] + x->offset);
#pragma GCC unroll 16
      for (std::size_t r = 0; r < Rows; ++r) sums[r * Parts + p] += part * x[1 + r].value;
    }
  }
#pragma GCC unroll 16
  for (std::size_t i = 0; i < Rows * Parts; ++i) kept[i] = sums[i];
}

[[gnu::always_inline]] inline void store(const Job& job, const Wide& sum, std::size_t row,
                                         std::size_t first) {
  // Adding zero makes of -0 what it would be had no zero been left out.
  Wide result = sum < job.least ? Wide{} + job.least : sum + 0.0F;
  float* to = job.to + row * job.outputs;
  if (first + kWide <= job.outputs)
    *reinterpret_cast<Unaligned*>(to + first) = result;
  else
    for (std::size_t i = first; i < job.outputs; ++i) to[i] = result[i - first];
}

// All rows' outputs of some panels.
template <class On, std::size_t Panels>
[[gnu::always_inline]] inline void multiply_panels(const Job& job, std::size_t panel) {
  constexpr std::size_t kParts = Panels * kPanel / kWide;
  static constexpr std::array kByRows = {On::template add<1, kParts>, On::template add<2, kParts>,
                                         On::template add<3, kParts>};
  const auto tiles = job.tiles.all();
  const std::size_t stride = job.inputs * kPanel, size = job.tiles.block_size();
  const float* weights = job.weights + panel * stride;
  const float* biases = job.biases + panel * kPanel;
  alignas(64) Wide sums[kMostTiles][kTileRows * kParts];
  for (std::size_t t = 0; t < tiles.size(); ++t)
    for (std::size_t i = 0; i < tiles[t].count * kParts; ++i)
      sums[t][i] = *reinterpret_cast<const Unaligned*>(biases + i % kParts * kWide);
  for (std::size_t block = 0; block * size < job.inputs; ++block) {
    // The tiles take turns in fetching the next block's panels. A single one has no time to spare for it.
    std::size_t ahead = 0;
    if ((block + 1) * size < job.inputs)
      ahead = size * kPanel;
    else if (tiles.size() > 1 && (panel + 2 * Panels) * kPanel <= job.outputs)
      ahead = Panels * stride - block * size * kPanel;
    for (std::size_t t = 0; t < tiles.size(); ++t)
      kByRows[tiles[t].count - 1](job.tiles.words(block, t), weights, stride,
                                  weights + ahead + t % Panels * stride, sums[t]);
  }
  for (std::size_t t = 0; t < tiles.size(); ++t)
    for (std::size_t r = 0; r < tiles[t].count; ++r)
#pragma GCC unroll 16
      for (std::size_t p = 0; p < kParts; ++p)
        store(job, sums[t][r * kParts + p], tiles[t].rows[r], panel * kPanel + p * kWide);
}

template <class On>
[[gnu::always_inline]] inline void multiply_all(Job job) {
  std::size_t panels = (job.outputs + kPanel - 1) / kPanel, panel = 0;
  if (job.tiles.all()[0].count == 1)  // more sums at a time: each waits for its last addition
    for (; panel + 4 <= panels; panel += 4) multiply_panels<On, 4>(job, panel);
  for (; panel + 2 <= panels; panel += 2) multiply_panels<On, 2>(job, panel);
  if (panel < panels) multiply_panels<On, 1>(job, panel);
}

// Adding is a function of its own: inside of a large one the compiler keeps some sums in memory, which takes
// three times as long.
struct AnyProcessor {
  template <std::size_t Rows, std::size_t Parts>
  [[gnu::noinline]] static void add(std::span<const TileWord> words, const float* weights, std::size_t stride,
                                    const float* ahead, Wide* sums) {
    add_up<Rows, Parts>(words, weights, stride, ahead, sums);
  }
  static void multiply(const Job& job) { multiply_all<AnyProcessor>(job); }
};
#ifdef __x86_64__
struct Avx2 {
  template <std::size_t Rows, std::size_t Parts>
  [[gnu::noinline, gnu::target("avx2,fma")]] static void add(std::span<const TileWord> words,
                                                             const float* weights, std::size_t stride,
                                                             const float* ahead, Wide* sums) {
    add_up<Rows, Parts>(words, weights, stride, ahead, sums);
  }
  [[gnu::target("avx2,fma")]] static void multiply(const Job& job) { multiply_all<Avx2>(job); }
};
#endif

using Multiply = void (*)(const Job&);
Multiply best() {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2") != 0 && __builtin_cpu_supports("fma") != 0) return Avx2::multiply;
#endif
  return AnyProcessor::multiply;
}

void activate(float* row, std::size_t size, Activation how) {
  switch (how) {
    case Activation::none:
    case Activation::relu:
      break;
    case Activation::tanh:
      for (std::size_t i = 0; i < size; ++i) row[i] = std::tanh(row[i]);
      break;
    case Activation::sigmoid:
      for (std::size_t i = 0; i < size; ++i) row[i] = 1 / (1 + std::exp(-row[i]));
      break;
    case Activation::softmax: {
      float top = *std::max_element(row, row + size), sum = 0;
      for (std::size_t i = 0; i < size; ++i) sum += row[i] = std::exp(row[i] - top);
      for (std::size_t i = 0; i < size; ++i) row[i] /= sum;
    }
  }
}

}  // namespace

PackedLayer::PackedLayer(const DenseLayer& layer)
    : inputs_(layer.inputs),
      outputs_(layer.outputs),
      activation_(layer.activation),
      is_finite_(std::all_of(layer.weights.begin(), layer.weights.end(),
                             [](float one) { return std::isfinite(one); })) {
  std::size_t panels = (outputs_ + kPanel - 1) / kPanel;
  weights_.resize(panels * inputs_);
  biases_.resize(panels * kPanel);
  std::copy(layer.biases.begin(), layer.biases.end(), biases_.begin());
  for (std::size_t i = 0; i < inputs_; ++i)
    for (std::size_t o = 0; o < outputs_; ++o)
      weights_[o / kPanel * inputs_ + i].weights[o % kPanel] = layer.weights[i * outputs_ + o];
}

void PackedLayer::compute(const float* rows, std::size_t count, float* to) const {
  static const Multiply fastest = best();
  constexpr std::size_t kAtOnce = kMostTiles * kTileRows;
  for (std::size_t row = 0; row < count; row += kAtOnce) {
    Tiles tiles(rows + row * inputs_, std::min(kAtOnce, count - row), inputs_, !is_finite_);
    fastest({tiles, inputs_, outputs_, reinterpret_cast<const float*>(weights_.data()), biases_.data(),
             to + row * outputs_, activation_ == Activation::relu ? 0 : -HUGE_VALF});
  }
  for (std::size_t row = 0; row < count; ++row) activate(to + row * outputs_, outputs_, activation_);
}

}  // namespace troupe::serve
