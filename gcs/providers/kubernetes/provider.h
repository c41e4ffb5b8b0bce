// Runs nodes as Kubernetes pods.
//
// Owner: the head command. Thread: the control thread. Requests run sequentially on a background thread.
#pragma once

#include <set>

#include "core/control/background.h"
#include "gcs/providers/kubernetes/pods.h"
#include "gcs/providers/provider.h"

namespace troupe::gcs::kubernetes {

class KubernetesProvider final : public Provider {
 public:
  KubernetesProvider(Access access, Cluster cluster);
  ~KubernetesProvider() override { api_.cancel(); }

  kj::Promise<void> launch(const std::string& name, const NodeType& type) override;
  kj::Promise<void> end(const std::string& name) override;
  kj::Promise<std::vector<Machine>> list() override;
  kj::Duration pause() const override { return 500 * kj::MILLISECONDS; }

 private:
  Api api_;
  Pods pods_;
  std::set<std::string> ending_;  // The queued deletions, so that none is queued twice.
  Background background_;
};

}  // namespace troupe::gcs::kubernetes
