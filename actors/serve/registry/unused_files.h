// Finds the files that a model's library would leave out, and the weights among them.
//
// Thread: any. Errors: InvalidArgument, and NotFound for a missing blob.
#pragma once

#include <string>
#include <vector>

#include "actors/serve/registry/format.h"

namespace troupe::serve {

struct UnusedFiles {
  std::vector<std::string> weights;  // The model may give wrong answers without them.
  std::vector<std::string> others;   // A directory of which nothing is used appears once, as "name/".

  // Each returns one sentence that names the files and the remedies, or an empty string if there are none.
  std::string refusal() const;
  std::string warning() const;
};

// Leaves out the files that match a shell pattern or a directory in `ignored`. If the user has named the
// model
// (`is_named`), the files outside of it do not count.
UnusedFiles unused_files(const ModelVersion& version, const ModelChoice& choice, bool is_named,
                         const std::vector<std::string>& ignored, Blobs& blobs);

}  // namespace troupe::serve
