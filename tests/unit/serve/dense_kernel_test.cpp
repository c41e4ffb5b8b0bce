#include "actors/serve/model/dense_kernel.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstring>
#include <random>

#include "actors/serve/model/dense_tiles.h"

namespace troupe::serve {
namespace {

std::vector<float> drawn(std::size_t count, float min) {
  std::minstd_rand random(count);
  std::uniform_real_distribution<float> any(-1, 1);
  std::vector<float> out(count);
  for (float& one : out) one = std::max(min, any(random));
  return out;
}

std::vector<float> together_as_alone(const DenseLayer& layer, const std::vector<float>& rows,
                                     const Multiplier& by) {
  PackedLayer packed(layer);
  std::size_t count = rows.size() / layer.inputs;
  std::vector<float> together(count * layer.outputs), alone(together.size());
  packed.compute(rows.data(), count, together.data(), by);
  for (std::size_t r = 0; r < count; ++r)
    packed.compute(&rows[r * layer.inputs], 1, &alone[r * layer.outputs], by);
  EXPECT_EQ(std::memcmp(together.data(), alone.data(), alone.size() * sizeof(float)), 0)
      << by.name << ", " << count << " rows of " << layer.inputs;
  return together;
}

void expect_the_formula(const DenseLayer& layer, const std::vector<float>& rows, const Multiplier& by) {
  auto results = together_as_alone(layer, rows, by);
  for (std::size_t at = 0; at < results.size(); ++at) {
    std::size_t row = at / layer.outputs, output = at % layer.outputs;
    double sum = layer.biases[output];
    for (std::size_t i = 0; i < layer.inputs; ++i)
      sum += rows[row * layer.inputs + i] * layer.weights[i * layer.outputs + output];
    ASSERT_NEAR(results[at], sum, 1e-3)
        << by.name << ", " << layer.inputs << " to " << layer.outputs << ", row " << row;
  }
}

TEST(DenseKernel, HandlesZerosAtEveryEdgeOfTilesBlocksAndPanels) {
  for (std::size_t inputs : {1, 64, 127, 128, 129, 700})
    for (std::size_t outputs : {1, 16, 33, 113})
      for (std::size_t count : {2, 3, 4, 7, 32, 33, 48, 49, 100})
        for (const Multiplier& by : multipliers())
          expect_the_formula(
              {inputs, outputs, Activation::none, drawn(inputs * outputs, -1), drawn(outputs, -1)},
              drawn(count * inputs, 0), by);
}

TEST(DenseKernel, SkippedZerosChangeNeitherSignNorNaN) {
  for (const Multiplier& by : multipliers()) {
    EXPECT_EQ(together_as_alone({1, 1, Activation::none, {2}, {-0.0F}}, {0, 1}, by),
              (std::vector<float>{0, 2}));
    EXPECT_TRUE(std::isnan(together_as_alone({1, 1, Activation::none, {INFINITY}, {0}}, {0, 1}, by)[0]));
    EXPECT_EQ(together_as_alone({1, 1, Activation::none, {2}, {1}}, {0, NAN}, by)[0], 1);
    std::vector<float> wide(64);
    wide[63] = NAN;
    EXPECT_TRUE(std::isnan(together_as_alone({64, 1, Activation::none, drawn(64, -1), {0}}, wide, by)[0]));
  }
}

TEST(DenseKernel, ReluClampsNegativeValues) {
  for (const Multiplier& by : multipliers())
    EXPECT_EQ(together_as_alone({1, 2, Activation::relu, {2, -2}, {0, 0}}, {1, -3}, by),
              (std::vector<float>{2, 0, 0, 6}));
}

TEST(DenseTiles, RowsWithTheSameZerosAreGrouped) {
  constexpr std::size_t kInputs = 128, kRows = 2 * kMaxTileRows;
  std::vector<float> rows(kRows * kInputs);
  for (std::size_t i = 0; i < rows.size(); ++i) rows[i] = (i + i / kInputs) % 2 == 0 ? 1 : 0;
  Tiles tiles(rows.data(), kRows, kInputs, {kMaxTileRows, false});
  for (std::size_t t : {0, 1}) EXPECT_EQ(tiles.words(0, t).size(), kInputs / 2 * (1 + kMaxTileRows));
}

}  // namespace
}  // namespace troupe::serve
