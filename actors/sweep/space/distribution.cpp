#include "actors/sweep/space/distribution.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/math/special_functions/beta.hpp>
#include <boost/math/special_functions/erf.hpp>
#include <cmath>
#include <numeric>

namespace troupe::sweep {
namespace {

using Kind = Distribution::Kind;

constexpr double kMaxChoices = 1 << 20;  // Searchers treat larger integer ranges as continuous.

// An unbounded distribution is truncated at this tail probability.
constexpr double kEdge = 0x1p-40;

double normal_at(double at) {
  return -std::sqrt(2.0) * boost::math::erfc_inv(2 * std::clamp(at, kEdge, 1 - kEdge));
}

// Returns the lower end of the interval that remains after halving [0, right] `steps` times. Unlike Boost's
// bisection, it accepts a target outside of the interval.
template <typename Predicate>
double bisect(double right, int steps, Predicate is_below_target) {
  double left = 0;
  for (int i = 0; i < steps; ++i) {
    double middle = (left + right) / 2;
    (is_below_target(middle) ? left : right) = middle;
  }
  return left;
}

double beta_at(double a, double b, double at) {
  try {
    return boost::math::ibeta_inv(a, b, at);
  } catch (const boost::math::evaluation_error&) {
    // Boost's root finder does not always converge in the tails, even for ordinary shapes. Bisection does.
    return bisect(1, 64, [&](double x) {
      return at < 0.5 ? boost::math::ibeta(a, b, x) < at : boost::math::ibetac(a, b, x) > 1 - at;
    });
  }
}

double raw(const Distribution& of, double at) {
  double between = of.low + at * (of.high - of.low);
  switch (of.kind) {
    case Kind::uniform:
      return between;
    case Kind::log_uniform:
      return std::exp(between);
    case Kind::inv_log_uniform:
      return std::exp(-between);
    case Kind::normal:
      return of.low + of.high * normal_at(at);
    case Kind::log_normal:
      return std::exp(of.low + of.high * normal_at(at));
    case Kind::beta:
      return beta_at(of.low, of.high, at);
    default:
      return 0;
  }
}

// Divides [0, 1) into n equal intervals, and returns the index of the one that contains `at`.
std::size_t part(double at, double n) {
  return static_cast<std::size_t>(std::clamp(std::floor(at * n), 0.0, n - 1));
}

double count(const Distribution& of) {
  return of.kind == Kind::categorical ? static_cast<double>(of.values.size()) : of.high - of.low + 1;
}

bool are_in_order(const std::vector<Value>& values) {
  double last = -HUGE_VAL;
  for (const Value& value : values) {
    const auto* integer = std::get_if<std::int64_t>(&value);
    const auto* number = std::get_if<double>(&value);
    if (integer == nullptr && number == nullptr) return false;
    double now = integer != nullptr ? static_cast<double>(*integer) : *number;
    if (!(now > last)) return false;
    last = now;
  }
  return true;
}

double multiple(double value, double q) { return std::round(value / q) * q; }

// Rounds to the digits of q, so that 3 times 0.1 is 0.3 rather than 0.30000000000000004.
double cleaned(double value, double q) {
  double digits = std::pow(10.0, std::clamp(std::ceil(-std::log10(q)) + 6, 0.0, 15.0));
  double nearest = std::round(value * digits) / digits;
  return std::abs(nearest - value) < q * 1e-9 ? nearest : value;
}

Value rounded(double value, double q) {
  value = multiple(value, q);
  if (q == std::floor(q) && std::abs(value) < 9e15) return static_cast<std::int64_t>(value);
  return cleaned(value, q);
}

// Returns the smallest and the largest multiple of q within the bounds.
std::pair<double, double> outer_multiples(const Distribution& of) {
  constexpr double kRoundingError = 1e-9;
  auto [min, max] = of.bounds();
  double first = std::ceil(min / of.q * (1 - std::copysign(kRoundingError, min)));
  double last = std::floor(max / of.q * (1 + std::copysign(kRoundingError, max)));
  return {first * of.q, last * of.q};
}

}  // namespace

std::pair<double, double> Distribution::bounds() const {
  double first = kind == Kind::int_uniform ? low : raw(*this, 0);
  double last = kind == Kind::int_uniform ? high : raw(*this, 1);
  return {std::min(first, last), std::max(first, last)};
}

bool Distribution::is_logarithmic() const {
  return kind == Kind::log_uniform || kind == Kind::inv_log_uniform || kind == Kind::log_normal;
}

std::optional<double> Distribution::locate(const Value& wanted) const {
  if (kind == Kind::constant || kind == Kind::categorical) {
    for (std::size_t i = 0; i < values.size(); ++i)
      if (same_value(values[i], wanted))
        return (static_cast<double>(i) + 0.5) / static_cast<double>(values.size());
    return {};
  }
  auto number = as_number(wanted);
  if (!number || !std::isfinite(*number)) return {};
  if (kind == Kind::int_uniform) {
    if (*number < low || *number > high || *number != std::floor(*number)) return {};
    return (*number - low + 0.5) / count(*this);
  }
  // The value is monotonic in the coordinate.
  bool falls = kind == Kind::inv_log_uniform;
  double left =
      bisect(std::nextafter(1.0, 0.0), 60, [&](double at) { return (raw(*this, at) < *number) != falls; });
  double error = std::abs(raw(*this, left) - *number);
  double scale = kind == Kind::uniform ? high - low : is_logarithmic() ? *number : 1;
  if (error > 1e-9 * std::max(scale, std::abs(*number))) return {};
  return left;
}

std::string Distribution::fault() const {
  if (!std::isfinite(low) || !std::isfinite(high) || !std::isfinite(q))
    return fmt::format("the distribution's arguments must be finite, got {}", !std::isfinite(low)    ? low
                                                                              : !std::isfinite(high) ? high
                                                                                                     : q);
  if (q < 0) return fmt::format("q must be > 0, got {}", q);
  if (kind == Kind::categorical && values.empty()) return "values must not be empty";
  if (has_bounds() && low > high)
    return fmt::format("min must be <= max ({}), got {}", show_number(high), show_number(low));
  if ((kind == Kind::normal || kind == Kind::log_normal) && high <= 0)
    return fmt::format("sigma must be > 0, got {}", high);
  if (kind == Kind::beta && (low <= 0 || high <= 0))
    return fmt::format("a and b must be > 0, got {} and {}", low, high);
  if (!probabilities.empty()) {
    if (probabilities.size() != values.size())
      return fmt::format("probabilities must have one item per value ({}), got {}", values.size(),
                         probabilities.size());
    for (double one : probabilities)
      if (!(one >= 0) || !std::isfinite(one))
        return fmt::format("probabilities must be finite and >= 0, got {}", one);
    double sum = std::accumulate(probabilities.begin(), probabilities.end(), 0.0);
    if (std::abs(sum - 1) > 1e-6) return fmt::format("probabilities must sum to 1, got {:.7g}", sum);
  }
  return {};
}

Dimension Distribution::dimension() const {
  if (kind == Kind::categorical) return {static_cast<std::uint32_t>(values.size()), are_in_order(values)};
  if (kind == Kind::int_uniform && count(*this) <= kMaxChoices)
    return {static_cast<std::uint32_t>(count(*this)), true};
  return {};
}

double Distribution::settle(double at, bool weighted) const {
  if (kind != Kind::categorical && kind != Kind::int_uniform) return at;
  std::size_t index = 0;
  if (weighted && !probabilities.empty()) {
    double sum = 0;
    while (index + 1 < values.size() && (sum += probabilities[index]) <= at) ++index;
    while (index > 0 && probabilities[index] == 0) --index;  // The sum may be slightly below 1.
  } else {
    index = part(at, count(*this));
  }
  return (static_cast<double>(index) + 0.5) / count(*this);
}

bool Distribution::is_possible(double at) const {
  return probabilities.empty() || probabilities[part(at, count(*this))] > 0;
}

Value Distribution::value(double at) const {
  if (kind == Kind::constant) return values.at(0);
  if (kind == Kind::categorical) return values.at(part(at, count(*this)));
  if (kind == Kind::int_uniform)
    return static_cast<std::int64_t>(low) + static_cast<std::int64_t>(part(at, count(*this)));
  double value = raw(*this, at);
  for (double bound : exact_bounds) {
    constexpr double kRoundingError = 1e-14;
    if (std::abs(value - bound) <= kRoundingError * std::abs(is_logarithmic() ? bound : high - low))
      value = bound;
  }
  if (q <= 0) return value;
  if (rounds_within_bounds && has_bounds()) {
    auto [first, last] = outer_multiples(*this);
    if (first <= last) value = std::clamp(value, first, last);
  }
  return rounded(value, q);
}

std::optional<std::uint32_t> Distribution::grid_size() const {
  double n = 0;
  if (kind == Kind::constant) return 1;
  if (kind == Kind::categorical || kind == Kind::int_uniform) n = count(*this);
  if (kind == Kind::uniform && q > 0)
    n = rounds_within_bounds ? (high - low) / q + 1 + 1e-9 : (multiple(high, q) - multiple(low, q)) / q + 1.5;
  if (n < 1 || n > 0xffffffff) return {};
  return static_cast<std::uint32_t>(n);
}

Value Distribution::grid_value(std::uint32_t index) const {
  if (kind == Kind::uniform && !rounds_within_bounds) return rounded(multiple(low, q) + index * q, q);
  if (kind == Kind::uniform) {
    double value = low + index * q;
    bool is_integer = q == std::floor(q) && low == std::floor(low) && std::abs(value) < 9e15;
    return is_integer ? Value(static_cast<std::int64_t>(value)) : Value(cleaned(value, q));
  }
  return value(kind == Kind::constant ? 0 : (index + 0.5) / count(*this));
}

}  // namespace troupe::sweep
