// How the values of one parameter are distributed: a map from [0, 1) to them, so that a number drawn evenly
// gives a value drawn as asked. The kinds are those of Weights & Biases' sweep files.
//
// Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/sweep/search/searcher.h"
#include "actors/sweep/space/value.h"

namespace troupe::sweep {

struct Distribution {
  enum class Kind : std::uint8_t {
    constant,
    categorical,
    int_uniform,      // low to high, both among them
    uniform,          // low to high
    log_uniform,      // its logarithm is uniform from low to high: exponents of e
    inv_log_uniform,  // as is that of 1/x
    normal,           // low: mean, high: standard deviation
    log_normal,       // of the logarithm
    beta,             // low, high: its two parameters
  };
  Kind kind = Kind::constant;
  double low = 0, high = 0;
  double q = 0;                       // rounded to its multiples; 0: not at all
  std::vector<Value> values;          // constant: one
  std::vector<double> probabilities;  // empty: all alike
  // Rounding never leaves the bounds, and a grid starts at the minimum. It is false in sweeps of version 1.
  bool rounds_within_bounds = true;

  // What is wrong with it, for messages; empty: nothing.
  std::string fault() const;
  Dimension dimension() const;
  // `at` is a coordinate of the cube. One that was drawn evenly becomes the middle of its value's part, where
  // the value has a part; `weighted`: by the probabilities.
  double settle(double at, bool weighted) const;
  Value value(double at) const;  // of a settled one
  // Returns the settled coordinate of a value, or nothing if the distribution does not contain the value.
  std::optional<double> locate(const Value& wanted) const;
  bool has_bounds() const { return kind >= Kind::int_uniform && kind <= Kind::inv_log_uniform; }
  // Returns the smallest and the largest value before rounding. It requires has_bounds().
  std::pair<double, double> bounds() const;
  bool is_discrete() const { return kind <= Kind::int_uniform || q > 0; }
  bool is_logarithmic() const;
  // How many values a grid has of it; none: too many.
  std::optional<std::uint32_t> grid_size() const;
  Value grid_value(std::uint32_t index) const;
};

}  // namespace troupe::sweep
