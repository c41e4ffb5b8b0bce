// The pods of one cluster: listed once, in pages, and then watched from the version that was seen last.
//
// Owner: KubernetesProvider. Thread: one at a time; it blocks as long as `ask` does, a watch for a second.
// Errors: as a Provider's.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "gcs/providers/kubernetes/api.h"
#include "gcs/providers/kubernetes/manifests.h"

namespace troupe::gcs::kubernetes {

class Pods {
 public:
  using Ask = std::function<Result<Answer>(const Request&)>;
  Pods(Cluster cluster, Ask ask) : cluster_(std::move(cluster)), ask_(std::move(ask)) {}

  Result<void> create(const std::string& node, const NodeType& type);
  Result<void> remove(const std::string& node);
  Result<std::vector<Machine>> list();  // with all that were created before

 private:
  Result<Answer> expect(const Request& request, long or_else);  // success, or that status
  // Both leave no version if the server has forgotten theirs.
  Result<void> relist();
  Result<void> watch();
  std::string selected() const;

  Cluster cluster_;
  Ask ask_;
  std::map<std::string, Machine> known_;
  std::string version_;  // empty: they must be listed
};

}  // namespace troupe::gcs::kubernetes
