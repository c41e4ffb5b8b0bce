// Builds the manifest of a node's pod, and interprets the pod's status.
//
// Pure and thread-safe. A malformed pod throws json::exception.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "gcs/autoscaler/instance.h"

namespace troupe::gcs::kubernetes {

inline constexpr const char* kClusterLabel = "troupe/cluster";

// The settings that all pods of a cluster share.
struct Cluster {
  std::string mark;   // Identifies the cluster's pods. It differs for each token.
  std::string head;   // The address at which pods reach the head.
  std::string token;  // It appears only in the secret.

  std::string secret() const { return "troupe-" + mark; }
  std::string pod(const std::string& node) const { return secret() + "-" + node; }
};

std::string secret_manifest(const Cluster& cluster);
// Uses the type's settings `image` and `notice`. The settings `metadata`, `pod` and `container` are JSON that
// is merged into those parts of the manifest.
std::string pod_manifest(const Cluster& cluster, const std::string& node, const NodeType& type);
// The result has no name if the pod is not a node of this cluster.
Machine machine_of(const Cluster& cluster, const nlohmann::json& pod);

}  // namespace troupe::gcs::kubernetes
