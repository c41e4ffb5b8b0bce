// Tests a version before it receives traffic: with its warm-up requests, and with recent requests of clients.
//
// Thread: the gateway's loader. The functions throw Failure if the version must not be deployed, and
// otherwise return a warning or an empty string.
#pragma once

#include <string>

#include "actors/serve/scheduler/table.h"

namespace troupe::serve {

std::string warm_up(Host& host);
// `mode` is Deployment::replay. The version fails unless it answers all samples that it is meant to take.
// `previous` are the hosts whose place it takes.
std::string replay(Host& host, const std::vector<Host*>& previous, const std::string& mode);

}  // namespace troupe::serve
