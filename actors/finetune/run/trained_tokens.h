// Decides which rows of the embedding and the output layer a run adds and trains, and where each parameter
// gets its first value.
//
// Any thread. Errors: InvalidArgument.
#pragma once

#include "actors/finetune/model/adapter.h"
#include "actors/finetune/run/datasets.h"

namespace troupe::finetune {

struct StartingPoint {
  Architecture architecture;  // With the new and the trained tokens.
  WeightMap weights = {};     // It is empty for random weights.
};

// Warns about each token in the loss that the run cannot learn.
StartingPoint choose_starting_point(const Config& config, const BaseModel& base,
                                    const RunTokenizer& tokenizer, const Datasets& datasets);

}  // namespace troupe::finetune
