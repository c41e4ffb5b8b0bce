// Compares, prints and stores the evaluations of docs/guides/evaluation.md.
//
// Thread: main. Errors: Failed, and those of Blobs.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "actors/finetune/io/files.h"
#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::tools {

inline constexpr int kEvaluationFormat = 1;

// Adds `baseline` and the number of `regressions`, and marks each score that has regressed. That is one which
// is worse by more than `tolerance` standard errors of the difference, or is missing unlike the baseline's.
void compare_scores(finetune::Json& evaluation, const finetune::Json& baseline, double tolerance);
std::string describe_scores(const finetune::Json& evaluation);

// Returns false if the version is not in this machine's registry.
bool store_evaluation(Blobs& blobs, const serve::ModelVersion& version, finetune::Json evaluation,
                      const std::filesystem::path& samples);
// The oldest comes first. The key `samples` of each has a blob.
std::vector<finetune::Json> stored_evaluations(Blobs& blobs, const serve::ModelVersion& version);

}  // namespace troupe::tools
