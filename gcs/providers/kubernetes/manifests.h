// What Kubernetes is told and says of a node's pod.
//
// Pure; any thread. Errors: json::exception for what is no pod.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "gcs/autoscaler/instance.h"

namespace troupe::gcs::kubernetes {

inline constexpr const char* kClusterLabel = "troupe/cluster";

// What the pods of one cluster have in common.
struct Cluster {
  std::string mark;   // tells them from others; another for each token
  std::string head;   // its address, as pods reach it
  std::string token;  // for the secret alone

  std::string secret() const { return "troupe-" + mark; }
  std::string pod(const std::string& node) const { return secret() + "-" + node; }
};

std::string secret_manifest(const Cluster& cluster);
// The type's settings: image; notice; metadata, pod and container, which are JSON that is merged into those
// parts.
std::string pod_manifest(const Cluster& cluster, const std::string& node, const NodeType& type);
// Without a name if it is no node of this cluster.
Machine machine_of(const Cluster& cluster, const nlohmann::json& pod);

}  // namespace troupe::gcs::kubernetes
