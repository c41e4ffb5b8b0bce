// The options with which a model is loaded. Plain data; any thread.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "actors/serve/engine/engine_options.h"
#include "actors/serve/engine/hang_watch.h"
#include "actors/serve/protocol/values.h"
#include "actors/serve/registry/format.h"
#include "troupe/blob.h"

namespace troupe::serve {

// The limits after which a model's process is terminated.
struct ProcessLimits {
  std::chrono::milliseconds load{600'000};
  std::chrono::milliseconds warmup{600'000};  // For a call, until the process has answered its warm-up.
  std::chrono::milliseconds hang{90'000};     // For any later call, or one chunk of a generation.
  std::chrono::milliseconds drain{0};  // For the concurrent requests of a replica that is being stopped.
  HangLimits engine_hang{};
  HangLimits compiling_engine_hang{};  // It replaces engine_hang for an engine that compiles GPU kernels.
  bool extends_load =
      false;  // The limit `load` counts from the process's last output, up to kMaxLoadExtension times.
};
inline constexpr int kMaxLoadExtension = 4;

struct WarmupOptions {
  bool sends_zeros = true;            // It applies only if there are no requests.
  std::vector<std::string> requests;  // As JSON; see probe.h.

  bool needs_zeros(const Signature& model) const {
    return sends_zeros && requests.empty() && !model.inputs.empty();
  }
};

struct ModelOptions {
  ModelChoice choice;
  std::string python;                    // As in Deployment.
  std::string requirements;              // A path in the model's directory, or empty.
  std::vector<std::string> environment;  // NAME=value
  ProcessLimits limits;
  WarmupOptions warmup;
  // The other members are as in Deployment.
  std::string deployment;
  double gpus = 0;
  std::uint32_t max_concurrency = 0;
  EngineOptions engine;
};

}  // namespace troupe::serve
