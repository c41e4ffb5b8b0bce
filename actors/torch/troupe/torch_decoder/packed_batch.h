// The input of a training step: rows without their padding. Plain data, which any thread may use.
#pragma once

#include <cstdint>
#include <iterator>
#include <vector>

namespace troupe::finetune {

struct PackedBatch {
  // A position of 0 starts a document. The first token of a document is never a target.
  void add(std::int64_t token, std::int64_t position, bool is_target) {
    if (position == 0) {
      lengths.push_back(0);
    } else if (is_target) {
      predictors.push_back(std::ssize(tokens) - 1);
      targets.push_back(token);
    }
    tokens.push_back(token);
    ++lengths.back();
  }

  std::vector<std::int64_t> tokens, lengths;
  std::vector<std::int64_t> predictors, targets;  // The token at each index predicts the target.
};

}  // namespace troupe::finetune
