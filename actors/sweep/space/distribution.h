// The distribution of one parameter, as a map from [0, 1) to its values. A uniform coordinate yields a value
// with this distribution. The kinds are those of Weights & Biases' sweep files.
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
    int_uniform,      // From low to high, inclusive.
    uniform,          // From low to high.
    log_uniform,      // ln(x) is uniform from low to high.
    inv_log_uniform,  // ln(1/x) is uniform from low to high.
    normal,           // low is the mean, and high is the standard deviation.
    log_normal,       // The same for ln(x).
    beta,             // low and high are its two parameters.
  };
  Kind kind = Kind::constant;
  double low = 0, high = 0;
  double q = 0;                       // Values are rounded to multiples of q, unless it is 0.
  std::vector<Value> values;          // A constant has one value.
  std::vector<double> probabilities;  // If it is empty, all values are equally likely.
  // Rounding never leaves the bounds, and a grid starts at the minimum. It is false in sweeps of version 1.
  bool rounds_within_bounds = true;
  // A value that only rounding errors tell from one of these is that bound. Sweeps before version 4 have
  // none.
  std::vector<double> exact_bounds;

  // Returns why the distribution is invalid, or an empty string.
  std::string fault() const;
  Dimension dimension() const;
  // Moves a uniform coordinate to the center of its value's interval, if the values are discrete. With
  // `weighted`, the probabilities select the value.
  double settle(double at, bool weighted) const;
  bool is_possible(double at) const;  // Returns false for a listed value whose probability is 0.
  Value value(double at) const;       // `at` must be settled.
  // Returns the settled coordinate of a value, or nothing if the distribution does not contain the value.
  std::optional<double> locate(const Value& wanted) const;
  bool has_bounds() const { return kind >= Kind::int_uniform && kind <= Kind::inv_log_uniform; }
  // Returns the smallest and the largest value before rounding. It requires has_bounds().
  std::pair<double, double> bounds() const;
  bool is_discrete() const { return kind <= Kind::int_uniform || q > 0; }
  bool is_logarithmic() const;
  // Returns the number of its values in a grid, or nothing if there are too many.
  std::optional<std::uint32_t> grid_size() const;
  Value grid_value(std::uint32_t index) const;
};

}  // namespace troupe::sweep
