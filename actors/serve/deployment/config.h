// Reads a deployment file, and resolves it against the model registry.
//
// Thread: any. Errors: InvalidArgument with the file and line, and NotFound for a missing model.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "actors/serve/deployment/messages.h"
#include "actors/serve/registry/registry.h"

namespace troupe::serve {

inline constexpr std::int64_t kEngineTimeoutMs = 600'000;  // The default of the OpenAI client.
inline constexpr std::int64_t kDefaultBatchRows = 32;

struct DeploymentConfig {
  Deployment deployment;  // Its versions are not set.
  std::string model;      // In the syntax of Registry::find().
  std::string directory;  // If it is set, the command pushes it as the model, which is an application.
  std::string backend;    // If it is empty, the model's files determine it.
  bool requires_requirements = false;        // The user has named the requirements file.
  std::vector<std::string> warmup_requests;  // As JSON.
  using Shares = std::vector<std::pair<std::string, std::uint32_t>>;
  Shares traffic, shadow;  // Version labels or numbers, with percentages.
  // These tell whether the user has set the key.
  bool has_timeout = false;
  bool has_replicas = false;
  bool has_replay = false;
  bool has_route_prefix = false;
  bool names_engine = false;
  std::map<std::string, std::string> adapters;  // From the name that clients use to the model.
};

// Resolves the path of a program relative to the deployment file. A name without a slash stays as it is.
std::string program_path(const std::string& name, const std::string& file);

// Returns the prefix without a slash at its end. "none" becomes an empty string.
std::string checked_route_prefix(std::string prefix, const char* field);

DeploymentConfig read_config(const std::string& text, const std::string& file);
// It adds the warm-up requests to the blobs.
Deployment resolve(const DeploymentConfig& plan, Blobs& blobs);
// Returns whether the deployment runs on a GPU unless its file or the cluster rules that out.
bool wants_gpu(const Deployment& deployment, Blobs& blobs);

}  // namespace troupe::serve
