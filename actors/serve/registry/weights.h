// Tells the files with learned parameters from other files, by their formats and contents.
//
// Thread: any. Errors: NotFound for a missing blob.
#pragma once

#include <string>
#include <vector>

#include "actors/serve/registry/format.h"

namespace troupe::serve {

// Returns those of the paths that hold parameters which could belong to the model, such as a head, an adapter
// or a fitted scaler. Checkpoints and exports of a Hugging Face model are not among them.
std::vector<std::string> further_weights(const std::vector<std::string>& paths,
                                         const std::vector<ModelFile>& files, const ModelChoice& choice,
                                         Blobs& blobs);

}  // namespace troupe::serve
