#include "gcs/providers/kubernetes/provider.h"

#include "core/control/kj_error.h"

namespace troupe::gcs::kubernetes {
namespace {

kj::Promise<void> as_promise(const Result<void>& done) {
  if (!done) return kj_exception(done.error());
  return kj::READY_NOW;
}

}  // namespace

KubernetesProvider::KubernetesProvider(Access access, Cluster cluster)
    : api_(std::move(access)),
      pods_(std::move(cluster), [this](const Request& request) { return api_.ask(request); }) {}

kj::Promise<void> KubernetesProvider::launch(const std::string& name, const NodeType& type) {
  return background_.run<Result<void>>([this, name, type] { return pods_.create(name, type); })
      .then([](Result<void>&& done) { return as_promise(done); });
}

kj::Promise<void> KubernetesProvider::end(const std::string& name) {
  if (!ending_.insert(name).second) return kj::READY_NOW;
  return background_.run<Result<void>>([this, name] { return pods_.remove(name); })
      .then([this, name](Result<void>&& done) {
        ending_.erase(name);
        return as_promise(done);
      });
}

kj::Promise<std::vector<Machine>> KubernetesProvider::list() {
  using Listed = Result<std::vector<Machine>>;
  return background_.run<Listed>([this] { return pods_.list(); })
      .then([](Listed&& all) -> kj::Promise<std::vector<Machine>> {
        if (!all) return kj_exception(all.error());
        return std::move(*all);
      });
}

}  // namespace troupe::gcs::kubernetes
