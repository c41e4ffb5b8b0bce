// Shows what a run trains on, and what its model generates.
//
// Thread: one at a time. Errors: those of RunTokenizer.
#pragma once

#include "actors/finetune/run/datasets.h"

namespace troupe::finetune {

// Returns the beginning of the first row, with a line for each part that is in the loss or not.
std::string describe_first_row(const Dataset& dataset, const RunTokenizer& tokenizer);

class Samples {
 public:
  // Takes up to `count` prompts from the validation rows, or from the training rows if there are none.
  Samples(const Datasets& datasets, const Architecture& decoder, std::uint32_t count);

  const detail::SamplePlan& plan() const { return plan_; }
  // It ends with a warning if no answer has stopped, although some reached twice their reference length.
  std::string describe(const train::detail::TokenLists& generated, const RunTokenizer& tokenizer) const;

 private:
  detail::SamplePlan plan_;
  std::vector<std::int64_t> reference_lengths_;  // They are 0 for a text without a prompt.
};

}  // namespace troupe::finetune
