// Spawns function workers, and gives a stand-in its share of this process's GPUs. Any thread may call these.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/api/workers/function_worker.h"

namespace troupe::detail {

// Call this before any function has run, because a function may change CUDA_VISIBLE_DEVICES.
void record_process_gpus(std::vector<std::uint16_t> slots);
std::vector<std::uint16_t> process_gpu_slots();

// With a depth, the worker is a stand-in. It tells its `parent`, if any, when it waits. Throws if the
// variables are invalid.
ActorId spawn_worker(const Resources& resources, const std::string& node, const GangSeat& seat, ActorId owner,
                     int depth, ActorId parent, const std::vector<std::string>& variables = {});

}  // namespace troupe::detail
