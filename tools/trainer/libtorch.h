// Finds and loads this node's PyTorch. libtorch has no stable binary interface, so its version must be the
// one that the trainer was built with. The functions throw Failure, which names the machine and the cause.
#pragma once

#include "runtime/device/torch_installation.h"

namespace troupe::trainer {

// Makes the Python workers use the environment of that PyTorch, if there is one. Call it before any thread
// starts.
void select_python();

// These are thread-safe.
const TorchInstallation& require_torch();
void require_torch_for_gpus();
void load_libtorch();

}  // namespace troupe::trainer
