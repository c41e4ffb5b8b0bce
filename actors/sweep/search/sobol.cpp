#include <fmt/core.h>

#include <algorithm>
#include <boost/random/sobol.hpp>
#include <stdexcept>
#include <string>

#include "actors/sweep/search/random.h"
#include "actors/sweep/search/searcher.h"

namespace troupe::sweep {
namespace {

using Engine = boost::random::sobol_engine<std::uint32_t, 32>;

class SobolSearcher final : public Searcher {
 public:
  SobolSearcher(std::size_t dimensions, std::uint64_t seed, bool scrambled)
      : engine_(std::max<std::size_t>(dimensions, 1)), shift_(dimensions) {
    Random random(seed);
    if (scrambled) {
      for (std::uint32_t& one : shift_) one = static_cast<std::uint32_t>(random.next());
    }
  }

  std::optional<Point> suggest(std::uint32_t number) override {
    if (number > 0) engine_.seed(number - 1);  // Boost skips the first point, which is zero.
    Point at;
    at.reserve(shift_.size());
    for (std::uint32_t shift : shift_) {
      std::uint32_t one = number > 0 ? engine_() : 0;
      at.push_back((one ^ shift) * 0x1p-32);  // XOR with a constant keeps the points evenly spread.
    }
    return at;
  }

 private:
  Engine engine_;
  std::vector<std::uint32_t> shift_;
};

}  // namespace

std::unique_ptr<Searcher> sobol_searcher(std::size_t dimensions, std::uint64_t seed, bool scrambled) {
  if (dimensions > BOOST_RANDOM_SOBOL_MAX_DIMENSION) {
    throw std::invalid_argument(fmt::format("sobol supports at most {} parameters, got {}",
                                            BOOST_RANDOM_SOBOL_MAX_DIMENSION, dimensions));
  }
  return std::make_unique<SobolSearcher>(dimensions, seed, scrambled);
}

}  // namespace troupe::sweep
