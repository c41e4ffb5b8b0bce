#include "actors/train/evaluator.h"

#include "troupe/runtime.h"

namespace troupe::train {
namespace {

const LibraryClasses<Evaluator> known;

}  // namespace

Numbers Evaluator::evaluate(const Snapshot& snapshot) {
  if (!model_) model_ = recipe_.make(seed_);
  auto own = model_->parameters(), parameters = read(snapshot);
  for (std::size_t i = 0; i < own.size(); ++i) own[i].value.copy_from(parameters.at(i).value);
  model_->parameters_changed();
  return model_->evaluate();
}

}  // namespace troupe::train
