// Evaluates parameters while training goes on, with a model of its own.
//
// Owner: the crew. It knows nothing that it could lose.
#pragma once

#include <memory>
#include <vector>

#include "actors/train/rank/snapshot.h"
#include "troupe/actor.h"
#include "troupe/train.h"

namespace troupe::train {

class Evaluator {
 public:
  Evaluator(const detail::Recipe& recipe, std::uint64_t seed) : recipe_(recipe), seed_(seed) {}
  Numbers evaluate(const Snapshot& snapshot);

 private:
  detail::Recipe recipe_;
  std::uint64_t seed_;
  std::unique_ptr<Model> model_;
};

}  // namespace troupe::train

template <>
inline constexpr auto troupe::actor<troupe::train::Evaluator> =
    troupe::describe<troupe::train::Evaluator>("troupe::train::Evaluator")
        .constructor<troupe::train::detail::Recipe, std::uint64_t>()
        .methods<&troupe::train::Evaluator::evaluate>();
