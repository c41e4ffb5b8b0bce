// The interface of search algorithms. A searcher works in the unit cube, with one coordinate per parameter.
// The space (space.h) maps coordinates to values, so that uniform points follow the user's distributions.
//
// Pure: it has no I/O and no clock. suggest() depends only on the seed, the trial's number and the earlier
// calls, so a sweep that is restored from its journal continues as if it had not stopped. Owner: the sweep.
// Thread: one at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace troupe::sweep {

using Point = std::vector<double>;  // Each coordinate is in [0, 1).

// One parameter, as searchers see it.
struct Dimension {
  // The number of values, or 0 if continuous. Each is at the center of an equal interval of [0, 1).
  std::uint32_t choices = 0;
  bool ordered = true;  // Adjacent values are similar. It is false for categorical parameters.

  bool is_categorical() const { return choices > 0 && !ordered; }
};

class Searcher {
 public:
  using Filter = std::function<bool(const Point&)>;

  virtual ~Searcher() = default;
  // A searcher that compares candidates prefers those that pass the filter. It may still suggest others.
  void prefer(Filter filter) { filter_ = std::move(filter); }
  // Returns whether the next suggestion is a uniform sample, as opposed to one learned from results.
  virtual bool is_sampling() const { return true; }
  // Returns the point for trial `number`, or nothing if the space is exhausted.
  virtual std::optional<Point> suggest(std::uint32_t number) = 0;
  // Reports the point that a trial uses, which may have moved to the center of a value's interval. It is also
  // called for trials that this searcher did not suggest.
  virtual void began(std::uint32_t number, const Point& at) { (void)number, (void)at; }
  // Reports a trial's lowest loss, or NaN if it failed. It may be called again for a trial that has resumed.
  virtual void ended(std::uint32_t number, double loss) { (void)number, (void)loss; }
  // With several objectives, this reports their finite losses, before ended() reports the trial's Pareto
  // rank.
  virtual void measured(std::uint32_t /*number*/, const std::vector<double>& /*losses*/) {}

 protected:
  bool passes(const Point& at) const { return !filter_ || filter_(at); }

 private:
  Filter filter_;
};

std::unique_ptr<Searcher> random_searcher(std::size_t dimensions, std::uint64_t seed);
// Points that fill the cube evenly (the Sobol sequence, with Joe and Kuo's direction numbers). With
// `scrambled`, the seed shifts them.
std::unique_ptr<Searcher> sobol_searcher(std::size_t dimensions, std::uint64_t seed, bool scrambled = true);
// Tree-structured Parzen estimator.
std::unique_ptr<Searcher> tpe_searcher(std::vector<Dimension> dimensions, std::uint64_t seed);
// Gaussian process with expected improvement.
std::unique_ptr<Searcher> bayes_searcher(std::vector<Dimension> dimensions, std::uint64_t seed);
// The same for a conditional space, in which `activity` returns whether each coordinate of a point has an
// effect.
using Activity = std::function<std::vector<bool>(const Point&)>;
std::unique_ptr<Searcher> conditional_bayes_searcher(std::vector<Dimension> dimensions, std::uint64_t seed,
                                                     Activity activity);
std::unique_ptr<Searcher> cma_es_searcher(std::vector<Dimension> dimensions, std::uint64_t seed);

}  // namespace troupe::sweep
