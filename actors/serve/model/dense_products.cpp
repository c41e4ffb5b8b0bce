#include "actors/serve/model/dense_products.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

namespace troupe::serve {
namespace {

// The sums stay in registers if the loops are unrolled. Inputs are added in order, so that no result depends
// on the tiling. `stride` is the distance between the weights of consecutive panels.
template <class Wide, std::size_t Rows, std::size_t Panels>
[[gnu::always_inline]] inline void add_up(std::span<const TileWord> words, const float* weights,
                                          std::size_t stride, const float* ahead, float* kept) {
  constexpr std::size_t kWide = sizeof(Wide) / sizeof(float), kEach = kPanel / kWide, kParts = Panels * kEach;
  Wide sums[Rows * kParts];
  const char* parts[kParts];
#pragma GCC unroll 16
  for (std::size_t p = 0; p < kParts; ++p) {
    parts[p] = reinterpret_cast<const char*>(weights + p / kEach * stride + p % kEach * kWide);
    asm("" : "+r"(parts[p]));  // Prevents recomputing the address for each input.
  }
#pragma GCC unroll 16
  for (std::size_t i = 0; i < Rows * kParts; ++i) sums[i] = reinterpret_cast<Wide*>(kept)[i];
#pragma GCC unroll 2
  for (const TileWord *x = words.data(), *end = x + words.size(); x != end; x += 1 + Rows) {
    if constexpr (Rows > 1) __builtin_prefetch(std::exchange(ahead, ahead + kPanel), 0, 2);
#pragma GCC unroll 16
    for (std::size_t p = 0; p < kParts; ++p) {
      Wide part = *reinterpret_cast<const Wide*>(parts[p] + x->offset);
#if defined(__x86_64__) && !defined(__clang__)
      if constexpr (kEach == 1 && Rows > 1) asm("" : "+v"(part));  // Prevents a reload for each row.
#endif
#pragma GCC unroll 16
      for (std::size_t r = 0; r < Rows; ++r) sums[r * kParts + p] += part * x[1 + r].value;
    }
  }
#pragma GCC unroll 16
  for (std::size_t i = 0; i < Rows * kParts; ++i) reinterpret_cast<Wide*>(kept)[i] = sums[i];
}

// `first` is the index of the output that the first sum belongs to.
template <class Wide>
[[gnu::always_inline]] inline void store(const Product& product, const float* sums, float* row,
                                         std::size_t first) {
  constexpr std::size_t kWide = sizeof(Wide) / sizeof(float);
  Wide sum;
  std::memcpy(&sum, sums, sizeof sum);
  // Adding zero turns -0 into +0, as the skipped zero inputs would have done.
  Wide result = sum < product.min ? Wide{} + product.min : sum + 0.0F;
  if (first + kWide <= product.outputs)
    std::memcpy(row + first, &result, sizeof result);
  else
    for (std::size_t i = first; i < product.outputs; ++i) row[i] = result[i - first];
}

// Computes the outputs of some panels for all rows.
template <class On, std::size_t Panels>
[[gnu::always_inline]] inline void multiply_panels(const Product& product, std::size_t panel) {
  constexpr std::size_t kOutputs = Panels * kPanel, kWide = sizeof(typename On::Wide) / sizeof(float);
  static constexpr std::array kByRows = {On::template add<1, Panels>, On::template add<2, Panels>,
                                         On::template add<On::kRows, Panels>};
  const auto tiles = product.tiles.all();
  const std::size_t stride = product.inputs * kPanel, size = product.tiles.block_size();
  const std::size_t share = std::min(size, product.inputs) / ((tiles.size() + Panels - 1) / Panels) * kPanel;
  const float* weights = product.weights + panel * stride;
  alignas(64) float sums[kMaxTiles][On::kRows * kOutputs];
  for (std::size_t t = 0; t < tiles.size(); ++t)
    for (std::size_t r = 0; r < tiles[t].count; ++r)
      std::memcpy(&sums[t][r * kOutputs], product.biases + panel * kPanel, kOutputs * sizeof(float));
  for (std::size_t block = 0; block * size < product.inputs; ++block) {
    // The tiles take turns prefetching the next block's panels. A single tile has no time to spare for that.
    std::size_t ahead = 0;
    if ((block + 1) * size < product.inputs)
      ahead = (block + 1) * size * kPanel;
    else if (tiles.size() > 1 && (panel + 2 * Panels) * kPanel <= product.outputs)
      ahead = Panels * stride;
    for (std::size_t t = 0; t < tiles.size(); ++t)
      kByRows[tiles[t].count - 1](product.tiles.words(block, t), weights, stride,
                                  weights + ahead + t % Panels * stride + t / Panels * share, sums[t]);
  }
  for (std::size_t t = 0; t < tiles.size(); ++t)
    for (std::size_t r = 0; r < tiles[t].count; ++r)
#pragma GCC unroll 16
      for (std::size_t i = 0; i < kOutputs; i += kWide)
        store<typename On::Wide>(product, &sums[t][r * kOutputs + i],
                                 product.to + tiles[t].rows[r] * product.outputs, panel * kPanel + i);
}

template <class On>
[[gnu::always_inline]] inline void multiply_all(Product product) {
  std::size_t panels = (product.outputs + kPanel - 1) / kPanel, panel = 0;
  // Uses as many independent sums as there are registers, because each waits for its previous addition.
  if (product.tiles.all().back().count <= On::kRowsOfFourPanels)
    for (; panel + 4 <= panels; panel += 4) multiply_panels<On, 4>(product, panel);
  for (; panel + 2 <= panels; panel += 2) multiply_panels<On, 2>(product, panel);
  if (panel < panels) multiply_panels<On, 1>(product, panel);
}

// The addition is a separate function. Inside a large one, the compiler spills some sums to memory, which is
// three times as slow.
struct AnyProcessor {
  using Wide = float __attribute__((vector_size(32)));  // One vector register.
  static constexpr std::size_t kRows = 3, kRowsOfFourPanels = 1;
  template <std::size_t Rows, std::size_t Panels>
  [[gnu::noinline]] static void add(std::span<const TileWord> words, const float* weights, std::size_t stride,
                                    const float* ahead, float* sums) {
    add_up<Wide, Rows, Panels>(words, weights, stride, ahead, sums);
  }
  static void multiply(const Product& product) { multiply_all<AnyProcessor>(product); }
};
#ifdef __x86_64__
struct Avx2 : AnyProcessor {
  template <std::size_t Rows, std::size_t Panels>
  [[gnu::noinline, gnu::target("avx2,fma")]] static void add(std::span<const TileWord> words,
                                                             const float* weights, std::size_t stride,
                                                             const float* ahead, float* sums) {
    add_up<Wide, Rows, Panels>(words, weights, stride, ahead, sums);
  }
  [[gnu::target("avx2,fma")]] static void multiply(const Product& product) { multiply_all<Avx2>(product); }
};
// Two rows saturate the CPU, and share more zeros than three.
struct Avx512 {
  using Wide = float __attribute__((vector_size(64)));
  static constexpr std::size_t kRows = 2, kRowsOfFourPanels = 2;
  template <std::size_t Rows, std::size_t Panels>
  [[gnu::noinline, gnu::target("avx512f")]] static void add(std::span<const TileWord> words,
                                                            const float* weights, std::size_t stride,
                                                            const float* ahead, float* sums) {
    add_up<Wide, Rows, Panels>(words, weights, stride, ahead, sums);
  }
  [[gnu::target("avx512f")]] static void multiply(const Product& product) { multiply_all<Avx512>(product); }
};
#endif

std::vector<Multiplier> find_multipliers() {
  std::vector<Multiplier> out;
#ifdef __x86_64__
  if (__builtin_cpu_supports("fma") != 0) {
    if (__builtin_cpu_supports("avx512f") != 0) out.push_back({"AVX-512", Avx512::kRows, Avx512::multiply});
    if (__builtin_cpu_supports("avx2") != 0) out.push_back({"AVX2", Avx2::kRows, Avx2::multiply});
  }
#endif
  out.push_back({"any", AnyProcessor::kRows, AnyProcessor::multiply});
  return out;
}

}  // namespace

std::span<const Multiplier> multipliers() {
  static const std::vector<Multiplier> all = find_multipliers();
  return all;
}

}  // namespace troupe::serve
