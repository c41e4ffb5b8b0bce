// Loads a model of any format. Thread: any.
#pragma once

#include <memory>
#include <stop_token>

#include "actors/serve/engine/link.h"
#include "actors/serve/model/model.h"

namespace troupe::serve {

// Throws Failure with the reason if the model cannot be loaded. Without `on_peer_call`, the caller connects
// the pipe of a linked process itself.
std::unique_ptr<Model> load_model(const ModelVersion& version, Blobs& blobs, const ModelOptions& options,
                                  const std::stop_token& unwanted = {}, const OnPeerCall& on_peer_call = {});

}  // namespace troupe::serve
