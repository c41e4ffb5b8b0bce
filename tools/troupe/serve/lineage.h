// Shows the lineage.json that `troupe train` writes beside a model. Thread: main. Errors: those of Blobs.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::tools {

// Returns null if the version has no lineage, and warns if the file is not valid.
nlohmann::ordered_json read_lineage(const serve::ModelVersion& version, Blobs& blobs);
// Returns indented lines.
std::string describe_lineage(const nlohmann::ordered_json& lineage, std::size_t depth = 1);

}  // namespace troupe::tools
