#include "runtime/objects/user_stores.h"

#include <capnp/message.h>
#include <fmt/core.h>

#include <numeric>

#include "core/auth/claim.h"
#include "core/base/log.h"
#include "core/protocol/jobs.capnp.h"
#include "runtime/objects/transfer/transfer.h"

namespace troupe {
namespace {

constexpr auto kConfirmationTimeout = 10 * kj::SECONDS;
constexpr auto kReleaseInterval = 10 * kj::SECONDS;

bool is_claim_of_program(const std::string& text) {
  std::optional<Claim> claim = Claim::parse(text);
  return claim && (claim->kind == Claim::Kind::user || claim->kind == Claim::Kind::job);
}

}  // namespace

Result<void> UserStores::start() {
  Address bound;
  auto socket = listen_on({.path = options_.users_socket}, bound);
  if (!socket) return socket.error();
  auto on_process = [this](kj::Own<SocketStream> stream) {
    confirm(kj::mv(stream), [](ObjectState& store, kj::Own<SocketStream> own) { store.accept(kj::mv(own)); });
  };
  processes_ =
      std::make_unique<Acceptor>(loop_, std::move(*socket), options_.token, on_process, is_claim_of_program);
  return {};
}

void UserStores::named(NodeId node, const std::string& name) {
  node_ = node;
  options_.name = name;
  for (auto& [user, store] : stores_) store->named(node, name);
}

void UserStores::joined(wire::Membership::Client membership) {
  for (auto& [user, store] : stores_) store->joined(membership);
  membership_ = kj::mv(membership);
}

void UserStores::head_lost() {
  membership_ = nullptr;
  for (auto& [user, store] : stores_) store->head_lost();
}

bool UserStores::admits_peer(const std::string& claim) {
  std::optional<Claim> parsed = Claim::parse(claim);
  return parsed && parsed->kind != Claim::Kind::link;
}

void UserStores::accept_peer(kj::Own<SocketStream> stream) {
  auto serve_as = [](StorePeer peer) -> Serve {
    return [peer](ObjectState& store, kj::Own<SocketStream> own) { store.accept_peer(kj::mv(own), peer); };
  };
  if (is_claim_of_program(stream->peer().claim))
    confirm(kj::mv(stream), serve_as(StorePeer::driver), serve_as(StorePeer::observer));
  else
    serve_with_store(kj::mv(stream), serve_as(StorePeer::user_store));
}

void UserStores::confirm(kj::Own<SocketStream> stream, const Serve& serve, const Serve& serve_viewer) {
  const std::string& claim = stream->peer().claim;
  if (claim.empty()) return;
  if (options_.runs_job && options_.runs_job(claim)) return serve_with_store(kj::mv(stream), serve);
  KJ_IF_MAYBE (membership, membership_) {
    auto request = membership->castAs<wire::TaskMembership>().checkClaimRequest();
    request.setClaim(claim.c_str());
    auto confirmed = request.send().then([serve, serve_viewer](auto&& answer) -> Serve {
      if (answer.getMayRun()) return serve;
      return answer.getIsValid() ? serve_viewer : nullptr;
    });
    auto served = loop_.timer()
                      .timeoutAfter(kConfirmationTimeout, kj::mv(confirmed))
                      .then([weak = weak_from_this(), stream = kj::mv(stream)](const Serve& chosen) mutable {
                        if (auto self = weak.lock(); self && chosen)
                          self->serve_with_store(kj::mv(stream), chosen);
                      });
    loop_.spawn("checking a user's token", served.catch_([](kj::Exception&&) {}));
  }
}

void UserStores::serve_with_store(kj::Own<SocketStream> stream, const Serve& serve) {
  std::optional<Claim> claim = Claim::parse(stream->peer().claim);
  if (!claim) return;
  if (auto store = store_of(claim->user))
    serve(**store, kj::mv(stream));
  else
    log(Level::warning,
        fmt::format("cannot create the object store of {}: {}", claim->user, store.error().message));
}

Result<std::shared_ptr<ObjectState>> UserStores::store_of(const std::string& user) {
  if (auto found = stores_.find(user); found != stores_.end()) return found->second;
  ObjectServiceOptions options(options_.token.derive(Claim::of_store(user).text()));
  options.memory = options_.memory;
  options.disk = options_.disk;
  options.folder = options_.users_folder + "/" + user;
  options.populate = 0;
  if (!options_.host.empty()) {
    options.puller = [&loop = loop_, token = options.token, host = options_.host](ObjectHost& of) {
      return Transfer::create(loop, of, token, host);
    };
  }
  auto store = std::make_shared<ObjectState>(loop_, std::move(options));
  if (auto started = store->start(); !started) return started.error();
  if (node_) store->named(node_, options_.name);
  KJ_IF_MAYBE (membership, membership_) store->joined(*membership);
  if (stores_.empty()) releasing_ = release_unused_memory().eagerlyEvaluate(nullptr);
  return stores_[user] = store;
}

kj::Promise<void> UserStores::release_unused_memory() {
  return loop_.timer().afterDelay(kReleaseInterval).then([this] {
    for (auto& [user, store] : stores_) store->release_memory_if_unused();
    return release_unused_memory();
  });
}

void UserStores::add_usage(wire::ObjectMemory::Builder to) const {
  for (const auto& [user, store] : stores_) {
    capnp::MallocMessageBuilder message;
    auto own = message.initRoot<wire::ObjectMemory>();
    store->fill(own);
    if (own.getObjects() == 0 && own.getProcesses() == 0) continue;
    to.setCapacity(to.getCapacity() + own.getCapacity());
    to.setUsed(to.getUsed() + own.getUsed());
    to.setPinned(to.getPinned() + own.getPinned());
    to.setObjects(to.getObjects() + own.getObjects());
    to.setProcesses(to.getProcesses() + own.getProcesses());
    to.setWaiting(to.getWaiting() + own.getWaiting());
    to.setSpilled(to.getSpilled() + own.getSpilled());
    to.setSpilledObjects(to.getSpilledObjects() + own.getSpilledObjects());
    to.setDiskLimit(to.getDiskLimit() + own.getDiskLimit());
  }
}

kj::Promise<Vacancy> UserStores::vacate(bool despite_holders) {
  kj::Vector<kj::Promise<Vacancy>> counts;
  for (auto& [user, store] : stores_) counts.add(store->vacate(despite_holders));
  return kj::joinPromises(counts.releaseAsArray()).then([](kj::Array<Vacancy> all) {
    return std::accumulate(all.begin(), all.end(), Vacancy());
  });
}

}  // namespace troupe
