// The checks of `troupe gpu-check` that run as a program of a cluster, with one actor on each GPU.
#pragma once

#include <string_view>

namespace troupe::gpu_check {

// Exit statuses besides those of all commands.
inline constexpr int kNoGpu = 3, kPartlySkipped = 4;
// The lines of the output that start with this are rows of the report.
inline constexpr std::string_view kRowPrefix = "gpu: ";

struct ActorCheckOptions {
  unsigned kills = 1;
  unsigned first_seed = 1;
  // Runs only the collectives, in a batch job that has reserved all GPUs.
  bool is_job = false;
};

// Returns the exit status.
int run_actor_checks(const ActorCheckOptions& options);

// In a worker process, hosts the actors and does not return.
void host_actors(int argc, char** argv);

}  // namespace troupe::gpu_check
