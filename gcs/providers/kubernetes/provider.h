// Nodes as pods of Kubernetes.
//
// Owner: the head command. Thread: the control thread; requests go one after the other on one of its own.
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
  std::set<std::string> ending_;  // each waits for the thread once
  Background background_;
};

}  // namespace troupe::gcs::kubernetes
