// The devices of this process, and each thread's current context. Thread-safe.
#pragma once

#include <cuda_runtime_api.h>

#include <vector>

namespace gpu_emulator {

// The cards that CUDA_VISIBLE_DEVICES selects, by device number. The variable is read once.
const std::vector<int>& visible_cards();
int card_of(int device);
bool is_device(int device);

// Returns an error if there is no device, or if CUDA was initialized before a fork.
cudaError_t initialize();
// Returns the sticky error of a lost GPU or of an Xid error.
cudaError_t device_status(int device);

int current_device();
bool has_current_context();
cudaError_t make_current(int device);

}  // namespace gpu_emulator
