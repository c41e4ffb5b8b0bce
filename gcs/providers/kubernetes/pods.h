// The pods of one cluster. They are listed once, in pages, and then watched from the last resource version.
//
// Owner: KubernetesProvider. Thread: one at a time. Calls block as long as `ask` does, and a watch for a
// second. Errors: as in Provider.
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
  Result<std::vector<Machine>> list();  // Includes all pods that were created before the call.

 private:
  Result<Answer> expect(const Request& request, long or_else);  // Also accepts the status `or_else`.
  // Both clear the resource version if it has expired on the server.
  Result<void> relist();
  Result<void> watch();
  std::string selected() const;

  Cluster cluster_;
  Ask ask_;
  std::map<std::string, Machine> known_;
  std::string version_;  // If it is empty, the pods must be listed.
};

}  // namespace troupe::gcs::kubernetes
