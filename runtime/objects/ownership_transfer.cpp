// Borrows objects from owners that may have left the cluster.
#include "runtime/objects/ownership_transfer.h"

#include <fmt/core.h>

#include "core/control/kj_error.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

constexpr auto kSeek = 10 * kj::SECONDS, kSeekAgain = 50 * kj::MILLISECONDS;

}  // namespace

void OwnershipTransfer::taskFailed(kj::Exception&& failure) { complain(error_of(failure).message); }

void OwnershipTransfer::complain(const std::string& why) {
  std::uint64_t left_out = 0;
  if (complaints_.pass(std::chrono::steady_clock::now(), left_out))
    log(Level::warning, fmt::format("cannot take over the objects of a draining node: {}", why));
}

void OwnershipTransfer::borrow(const ObjectId& id, const Transit& transit) {
  owners_.ask(id, id.node);
  claimed(id, transit);
  state_.peers().borrow(id.node, id, transit);
}

void OwnershipTransfer::claimed(const ObjectId& id, const Transit& transit) {
  if (transit.node != state_.node()) owners_.sent_by(id, transit.node);
}

void OwnershipTransfer::borrowed(const ObjectId& id, bool known) {
  if (!owners_.answered(id)) return;
  if (!known) forget(id);
  state_.decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.borrowed(id, known, now, out);
  });
}

void OwnershipTransfer::give_back(const ObjectId& id) {
  if (NodeId home = owners_.home_of(id); home != state_.node()) state_.peers().give_back(home, id);
  forget(id);
}

void OwnershipTransfer::forget(const ObjectId& id) {
  if (owners_.kept(id)) disk_.remove(id);
  owners_.forget(id);
}

std::vector<ObjectId> OwnershipTransfer::borrowed_from(NodeId home) const {
  return owners_.borrowed_from(home, state_.core().borrowed_from(home));
}

void OwnershipTransfer::node_gone(NodeId node) {
  Owners::Fates fates = owners_.lose(node, borrowed_from(node), state_.node());
  for (const ObjectId& id : fates.inherited) borrowed(id, true);
  for (const ObjectId& id : fates.lost) lose(id);
  state_.decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    if (core.borrowed_from(node).empty()) return core.node_gone(node, now, out);
    // StoreCore::node_gone() would also drop the objects that outlive the node.
    for (const StoreCore::View& one : core.list(0, now)) core.take_back(node, one.id, now, out);
  });
  for (const ObjectId& id : fates.sought) tasks_.add(seek(id, timer_.now() + kSeek));
}

void OwnershipTransfer::lose(const ObjectId& id) {
  NodeId home = owners_.home_of(id);
  Error why(ErrorKind::object_lost,
            "object " + to_string(id) + " was lost with node " + to_string(home) +
                (home == id.node ? ", on which it was put" : ", to which it had been moved"));
  why.node = home;
  forget(id);
  state_.decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.borrowed(id, false, now, out);
    for (StoreCore::Action& action : out) {
      if (auto* lost = std::get_if<StoreCore::Lost>(&action)) lost->why = why;
      if (auto* failed = std::get_if<StoreCore::Failed>(&action)) failed->why = why;
    }
  });
}

kj::Promise<void> OwnershipTransfer::seek(const ObjectId& id, kj::TimePoint until) {
  std::optional<NodeId> sender = owners_.sender_of(id);
  if (!sender || timer_.now() >= until) {
    lose(id);
    return kj::READY_NOW;
  }
  kj::Promise<NodeId> reported_owner = NodeId();
  if (*sender) {
    auto answer = state_.peers().when_reached(*sender).then([id](wire::OtherStore::Client peer) {
      auto call = peer.homeRequest();
      write_id(call.initId(), id);
      return call.send().then([](auto&& response) { return NodeId{response.getNode()}; });
    });
    reported_owner = timer_.timeoutAt(until, kj::mv(answer)).catch_([](kj::Exception&&) { return NodeId(); });
  }
  return reported_owner.then([this, id, until](NodeId home) -> kj::Promise<void> {
    if (!home) return timer_.afterDelay(kSeekAgain).then([this, id, until] { return seek(id, until); });
    if (home == owners_.home_of(id) || home == state_.node()) {
      lose(id);
    } else {
      owners_.ask(id, home);
      state_.peers().borrow(home, id, {});
    }
    return kj::READY_NOW;
  });
}

}  // namespace troupe
