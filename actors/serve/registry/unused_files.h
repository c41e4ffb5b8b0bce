// Finds the weights, configuration files and code that a model's loader would leave out.
//
// Thread: any. Errors: InvalidArgument, and NotFound for a missing blob.
#pragma once

#include <string>
#include <vector>

#include "actors/serve/registry/format.h"

namespace troupe::serve {

// Returns their paths, without the known leftovers of training and export, and without those that match a
// shell pattern or a directory in `ignored`. If the user has named the model (`is_named`), the files outside
// of it do not count.
std::vector<std::string> unused_files(const ModelVersion& version, const ModelChoice& choice, bool is_named,
                                      const std::vector<std::string>& ignored, Blobs& blobs);
// Returns one sentence that names the files and the remedies.
std::string describe_unused(const std::vector<std::string>& paths);

}  // namespace troupe::serve
