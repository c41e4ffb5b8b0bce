// Loads a model of any format. Thread: any.
#pragma once

#include <memory>
#include <stop_token>

#include "actors/serve/model/model.h"

namespace troupe::serve {

// Throws Failure with the reason if the model cannot be loaded.
std::unique_ptr<Model> load_model(const ModelVersion& version, Blobs& blobs, const ModelOptions& options,
                                  const std::stop_token& unwanted = {});

}  // namespace troupe::serve
