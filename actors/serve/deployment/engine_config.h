// The keys `engine`, `adapters` and `filter` of a deployment file. Thread and errors: as in config.h.
#pragma once

#include "actors/serve/deployment/config.h"
#include "actors/serve/registry/format.h"
#include "actors/support/settings/section.h"

namespace troupe::serve {

// Like check_name(), but the error names the file and the line of `at`.
void check_name_at(const settings::Section& from, const settings::YamlNode& at, const std::string& name,
                   const char* what);
void read_engine_config(const settings::Section& all, DeploymentConfig& plan);
// Returns the model to serve. Its format is kEngineFormat if an engine serves it.
ModelChoice choose_for_config(const DeploymentConfig& plan, const ModelVersion& version, Blobs& blobs);
// Adds the adapters and the defaults of engines to a deployment that has its versions.
void resolve_engine(const DeploymentConfig& plan, Deployment& deployment, Blobs& blobs);
// Returns the warning about the files of the newest version that its library does not read, or an empty
// string.
std::string unused_files_warning(const Deployment& deployment, Blobs& blobs);

}  // namespace troupe::serve
