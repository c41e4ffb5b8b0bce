// Derives the options of a version's replicas from its deployment. Thread: any. Errors: NotFound for a blob.
#pragma once

#include "actors/serve/deployment/messages.h"
#include "actors/serve/model/model.h"

namespace troupe::serve {

ModelOptions model_options(const Deployment& deployment, const VersionShare& share,
                           const ModelVersion& version, Blobs& blobs);

}  // namespace troupe::serve
