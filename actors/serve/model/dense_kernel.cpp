#include "actors/serve/model/dense_kernel.h"

#include <algorithm>
#include <cmath>

namespace troupe::serve {
namespace {

constexpr std::size_t kPanel = 16;  // outputs that are computed together
constexpr std::size_t kTile = 6;    // rows that share each load of a weight

struct Job {
  const float* rows;
  std::size_t count, inputs, outputs;
  const float *weights, *biases;
  float* to;
  float least;  // of a result: ReLU costs nothing while the sums are in registers
};

using Wide = float __attribute__((vector_size(32)));  // what a register holds
using Unaligned = float __attribute__((vector_size(32), aligned(4), may_alias));
constexpr std::size_t kWide = sizeof(Wide) / sizeof(float);

// The sums stay in registers, if the loops below are unrolled. They go over the inputs in their order, so
// that no number depends on the tile.
template <std::size_t Rows, std::size_t Panels>
[[gnu::always_inline]] inline void tile(const Job& job, std::size_t row, std::size_t panel) {
  constexpr std::size_t kParts = Panels * kPanel / kWide;
  Wide sums[Rows][kParts];
#pragma GCC unroll 16
  for (std::size_t p = 0; p < kParts; ++p) {
    sums[0][p] = *reinterpret_cast<const Unaligned*>(job.biases + panel * kPanel + p * kWide);
#pragma GCC unroll 16
    for (std::size_t r = 1; r < Rows; ++r) sums[r][p] = sums[0][p];
  }
  const float* x[Rows];
#pragma GCC unroll 16
  for (std::size_t r = 0; r < Rows; ++r) x[r] = job.rows + (row + r) * job.inputs;
  const float* weights = job.weights + panel * job.inputs * kPanel;
#pragma GCC unroll 4
  for (std::size_t i = 0; i < job.inputs; ++i) {
    Wide parts[kParts];
#pragma GCC unroll 16
    for (std::size_t p = 0; p < kParts; ++p)
      parts[p] = *reinterpret_cast<const Unaligned*>(
          weights + (p * kWide / kPanel * job.inputs + i) * kPanel + p * kWide % kPanel);
#pragma GCC unroll 16
    for (std::size_t r = 0; r < Rows; ++r) {
#pragma GCC unroll 16
      for (std::size_t p = 0; p < kParts; ++p) sums[r][p] += parts[p] * x[r][i];
    }
  }
#pragma GCC unroll 16
  for (std::size_t r = 0; r < Rows; ++r) {
#pragma GCC unroll 16
    for (std::size_t p = 0; p < kParts; ++p) {
      std::size_t first = panel * kPanel + p * kWide;
      Wide result = sums[r][p] < job.least ? Wide{} + job.least : sums[r][p];
      float* to = job.to + (row + r) * job.outputs;
      if (first + kWide <= job.outputs)
        *reinterpret_cast<Unaligned*>(to + first) = result;
      else
        for (std::size_t i = first; i < job.outputs; ++i) to[i] = result[i - first];
    }
  }
}

// Each tile is a function of its own: inside of a large one the compiler keeps some sums in memory, which
// takes three times as long.
struct AnyProcessor {
  template <std::size_t Rows, std::size_t Panels = 1>
  [[gnu::noinline]] static void run(const Job& job, std::size_t row, std::size_t panel) {
    tile<Rows, Panels>(job, row, panel);
  }
};
#ifdef __x86_64__
struct Avx2 {
  template <std::size_t Rows, std::size_t Panels = 1>
  [[gnu::noinline, gnu::target("avx2,fma")]] static void run(const Job& job, std::size_t row,
                                                             std::size_t panel) {
    tile<Rows, Panels>(job, row, panel);
  }
};
#endif

template <class On>
void multiply(const Job& job) {
  static constexpr void (*kByRows[kTile])(const Job&, std::size_t, std::size_t) = {
      On::template run<1>, On::template run<2>, On::template run<3>,
      On::template run<4>, On::template run<5>, On::template run<6>};
  std::size_t panels = (job.outputs + kPanel - 1) / kPanel;
  std::size_t panel = 0;
  if (job.count == 1)  // more sums at a time: each waits for its last addition
    for (; panel + 2 <= panels; panel += 2) On::template run<1, 2>(job, 0, panel);
  for (; panel < panels; ++panel) {
    // For the same reason tiles are alike, rather than full ones and a small rest.
    for (std::size_t row = 0, left = (job.count + kTile - 1) / kTile; left > 0; --left) {
      std::size_t rows = (job.count - row + left - 1) / left;
      kByRows[rows - 1](job, row, panel);
      row += rows;
    }
  }
}

using Multiply = void (*)(const Job&);
Multiply best() {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2") != 0 && __builtin_cpu_supports("fma") != 0) return multiply<Avx2>;
#endif
  return multiply<AnyProcessor>;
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
    : inputs_(layer.inputs), outputs_(layer.outputs), activation_(layer.activation) {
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
  fastest({rows, count, inputs_, outputs_, reinterpret_cast<const float*>(weights_.data()), biases_.data(),
           to, activation_ == Activation::relu ? 0 : -HUGE_VALF});
  for (std::size_t row = 0; row < count; ++row) activate(to + row * outputs_, outputs_, activation_);
}

}  // namespace troupe::serve
