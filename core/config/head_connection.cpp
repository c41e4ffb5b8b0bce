#include "core/config/head_connection.h"

#include <fmt/core.h>

#include <string>
#include <tuple>
#include <vector>

#include "core/auth/tls_settings.h"
#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {
namespace {

constexpr auto kAnswer = 1 * kj::SECONDS;
// How long the other addresses are waited for: the better an answer, the less a better one is to be expected.
constexpr auto kAfterNodes = 100 * kj::MILLISECONDS;
constexpr auto kAfterSure = 500 * kj::MILLISECONDS;
constexpr auto kAfterAny = 2 * kj::SECONDS;

struct Candidate {
  Address address;
  kj::Own<RpcConnection> head;
  bool sure = false;         // that it is the head; one that hangs is not
  std::uint64_t number = 0;  // two addresses may lead to one head
  std::size_t nodes = 0;
  Error failure{ErrorKind::unavailable, "no response"};

  auto worth() const {
    return std::tuple(sure, nodes, head.get() != nullptr, failure.kind != ErrorKind::unavailable);
  }
};

class Search {
 public:
  Search(ControlLoop& loop, ClusterLocation cluster)
      : loop_(loop), token_(std::move(cluster.token)), all_(cluster.addresses.size()) {
    for (std::size_t i = 0; i < all_.size(); ++i) all_[i].address = cluster.addresses[i];
  }

  kj::Promise<kj::Own<RpcConnection>> run() {
    kj::Promise<void> enough = kj::NEVER_DONE;
    for (Candidate& one : all_)
      enough = enough.exclusiveJoin(reach(one).then([this, &one] { return wait_after(one); }));
    return enough.then([this] { return choose(); });
  }

 private:
  kj::Promise<void> reach(Candidate& one) {
    return rpc_connect(loop_, one.address, token_)
        .then([this, &one](kj::Own<RpcConnection> head) {
          one.head = kj::mv(head);
          return question(one).exclusiveJoin(loop_.timer().afterDelay(kAnswer));
        })
        .catch_([this, &one](kj::Exception&& failure) {
          one.failure = error_of(failure);
          ++failed_;
        });
  }

  // A head on an old copy of the state is as sure as the one that has replaced it, but nodes have left it.
  kj::Promise<void> question(Candidate& one) {
    auto head = one.head->bootstrap().castAs<wire::Head>();
    return head.aliveRequest().send().then(
        [this, &one, head](capnp::Response<wire::Head::AliveResults>&& result) mutable -> kj::Promise<void> {
          one.sure = result.getSure();
          one.number = result.getHead();
          if (!one.sure || failed_ + 1 == all_.size()) return kj::READY_NOW;
          return head.adminRequest().send().getAdmin().nodesRequest().send().then(
              [&one](capnp::Response<wire::Admin::NodesResults>&& list) {
                for (auto node : list.getNodes()) one.nodes += node.getAlive();
              });
        });
  }

  kj::Promise<void> wait_after(const Candidate& one) {
    if (++done_ == all_.size()) return kj::READY_NOW;
    if (one.worth() == Candidate().worth()) return kj::NEVER_DONE;
    return loop_.timer().afterDelay(one.nodes > 0 ? kAfterNodes : one.sure ? kAfterSure : kAfterAny);
  }

  kj::Promise<kj::Own<RpcConnection>> choose() {
    Candidate* best = &all_.front();
    std::string troubles;
    for (Candidate& one : all_) {
      if (one.worth() > best->worth()) best = &one;
      troubles += (troubles.empty() ? "" : "; ") + one.failure.message;
    }
    if (best->head.get() == nullptr) {
      if (best->failure.kind == ErrorKind::unavailable) best->failure.message = troubles;
      return kj_exception(best->failure);
    }
    for (const Candidate& one : all_) {
      if (!one.sure || one.number == best->number) continue;
      log(Level::warning,
          fmt::format("two heads are running: using {} ({} nodes) and ignoring {} ({} nodes); stop the head "
                      "that was replaced (`troupe down --head-only --head ADDRESS`) and remove its state",
                      best->address.text(), best->nodes, one.address.text(), one.nodes));
    }
    return kj::mv(best->head);
  }

  ControlLoop& loop_;
  Token token_;
  std::vector<Candidate> all_;
  std::size_t done_ = 0, failed_ = 0;
};

kj::Promise<kj::Own<RpcConnection>> adopt_tls_setting(kj::Promise<kj::Own<RpcConnection>> connecting) {
  return connecting.then([](kj::Own<RpcConnection> head) {
    if (head->peer().is_encrypted) require_tls();
    return head;
  });
}

}  // namespace

kj::Promise<kj::Own<RpcConnection>> connect_to_head(ControlLoop& loop, ClusterLocation cluster) {
  if (cluster.addresses.size() == 1)
    return adopt_tls_setting(rpc_connect(loop, cluster.addresses.front(), cluster.token));
  auto search = kj::heap<Search>(loop, std::move(cluster));
  auto found = search->run();
  return adopt_tls_setting(found.attach(kj::mv(search)));
}

kj::Promise<kj::Own<RpcConnection>> find_head(ControlLoop& loop, const std::optional<std::string>& head) {
  auto cluster = find_cluster(head);
  if (!cluster) return kj_exception(cluster.error());
  return connect_to_head(loop, std::move(*cluster));
}

}  // namespace troupe
