// The durable state of the clusters that programs start for themselves, in $TROUPE_HOME/local. One such
// cluster at a time has it.
//
// Owner: LocalCluster. Thread: main.
#pragma once

#include <string>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe::tools {

struct LocalState {
  std::string directory;  // A head's state directory, with the journals of the nodes in `journals`.
  UniqueFd lock;
};

// Takes the state for the parent process. It waits for the cluster of a program that has exited, and fails
// with already_exists while that of a running program has the state.
Result<LocalState> claim_local_state();

}  // namespace troupe::tools
