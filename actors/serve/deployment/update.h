// How a new deployment relates to those that exist.
//
// Thread: any. Errors: as in config.h.
#pragma once

#include <string>
#include <vector>

#include "actors/serve/deployment/config.h"

namespace troupe::serve {

// Returns the plan of a command that names only a model, with the settings of the deployment that it updates.
// Those that belong to the previous kind of model are left out.
DeploymentConfig with_settings_of(const Deployment& previous, DeploymentConfig plan, Blobs& blobs);

// Returns the keys of the deployment file that have a value in `previous`, and only their default in `next`.
std::vector<std::string> dropped_settings(const Deployment& previous, const Deployment& next);

// Throws if clients could not tell a name or an adapter of the deployment from those of the other one.
// Removes and returns the names of its Triton models that the other one uses.
std::vector<std::string> settle_names(Deployment& deployment, const Deployment& other);

}  // namespace troupe::serve
