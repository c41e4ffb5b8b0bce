// Loads models, whatever they were made with.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>

#include "actors/serve/model/values.h"
#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

struct ModelOptions {
  std::string python;                          // as in Deployment
  std::chrono::milliseconds patience{30'000};  // with an answer of a model in another process
};
// InvalidArgument: this build cannot serve such a model; the message says what is missing.
std::unique_ptr<Model> load_model(const ModelVersion& version, Blobs& blobs, const ModelOptions& options,
                                  const std::stop_token& unwanted = {});

}  // namespace troupe::serve
