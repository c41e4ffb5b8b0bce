// Borrows objects from owners that may have left the cluster.
#include "runtime/objects/ownership_transfer.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/control/kj_error.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

constexpr auto kSeek = 10 * kj::SECONDS, kSeekAgain = 50 * kj::MILLISECONDS;
constexpr auto kSearchTimeout = 2 * kj::SECONDS;

// The node that holds a reference until its claim is complete; see Owners::sent_by(). A local sender makes a
// claim of its own, which names that node.
std::optional<NodeId> sender_to_ask(const Transit& transit, NodeId self) {
  if (transit.node != self) return transit.node;
  return transit.process == 0 ? std::nullopt : std::optional(NodeId());
}

}  // namespace

void OwnershipTransfer::taskFailed(kj::Exception&& failure) { complain(error_of(failure).message); }

void OwnershipTransfer::complain(const std::string& why) {
  std::uint64_t left_out = 0;
  if (complaints_.pass(std::chrono::steady_clock::now(), left_out))
    log(Level::warning, fmt::format("cannot take over the objects of a draining node: {}", why));
}

void OwnershipTransfer::borrow(const ObjectId& id, const Transit& transit) {
  owners_.ask(id, id.node);
  state_.peers().borrow(id.node, id, transit);
}

void OwnershipTransfer::claimed(const ObjectId& id, const Transit& transit) {
  owners_.sent_by(id, sender_to_ask(transit, state_.node()));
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
  std::vector<ObjectId> without_copy = borrowed_from(node);
  std::erase_if(without_copy, [this](const ObjectId& id) { return adopt(id); });
  Owners::Fates fates = owners_.lose(node, without_copy, state_.node());
  for (const ObjectId& id : fates.inherited) borrowed(id, true);
  for (const ObjectId& id : fates.lost) search(id);
  state_.decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    if (core.borrowed_from(node).empty()) return core.node_gone(node, now, out);
    // StoreCore::node_gone() would also drop the objects that outlive the node.
    for (const StoreCore::View& one : core.list(0, now)) core.take_back(node, one.id, now, out);
  });
  for (const ObjectId& id : fates.sought) tasks_.add(seek(id, timer_.now() + kSeek));
}

bool OwnershipTransfer::adopt(const ObjectId& id) {
  if (owners_.kept(id) || !state_.core().adopt(id)) return false;
  owners_.ask(id, state_.node());
  borrowed(id, true);
  return true;
}

void OwnershipTransfer::search(const ObjectId& id) {
  if (!state_.core().has(id)) return;
  owners_.search(id);
  NodeId gone = owners_.home_of(id);
  std::vector<ObjectId>& ids = unsearched_[gone];
  if (ids.empty()) tasks_.add(kj::evalLater([this, gone] { return search_all(gone); }));
  ids.push_back(id);
}

kj::Promise<void> OwnershipTransfer::search_all(NodeId gone) {
  auto ids = std::make_shared<std::vector<ObjectId>>(std::move(unsearched_.extract(gone).mapped()));
  std::sort(ids->begin(), ids->end());  // The results of one task are then reported together.
  auto asked = state_.live_nodes().then([this, gone, ids](const std::vector<StoreNode>& nodes) {
    kj::Vector<kj::Promise<void>> replies;
    for (const StoreNode& one : nodes) {
      if (one.node == state_.node() || one.node == gone || one.port == 0) continue;
      replies.add(ask_for_copies(one.node, gone, *ids).catch_([](kj::Exception&&) {}));
    }
    return kj::joinPromises(replies.releaseAsArray());
  });
  return timer_.timeoutAfter(kSearchTimeout, kj::mv(asked))
      .catch_([](kj::Exception&&) {})
      .then([this, gone, ids] {
        for (const ObjectId& id : *ids) {
          if (owners_.is_sought(id) && owners_.home_of(id) == gone && !adopt(id)) lose(id);
        }
      });
}

kj::Promise<void> OwnershipTransfer::ask_for_copies(NodeId node, NodeId gone,
                                                    const std::vector<ObjectId>& ids) {
  auto reply = state_.peers().when_reached(node).then([gone, &ids](wire::OtherStore::Client peer) {
    auto request = peer.inheritedRequest();
    request.setGone(gone.value);
    write_ids(request.initIds(static_cast<unsigned>(ids.size())), ids);
    return request.send();
  });
  return reply
      .then([this, node, &ids](capnp::Response<wire::OtherStore::InheritedResults>&& response) {
        for (std::uint32_t index : response.getIndexes()) {
          if (index >= ids.size() || !owners_.is_sought(ids[index])) continue;
          owners_.ask(ids[index], node);
          state_.peers().borrow(node, ids[index], {});
        }
      })
      .eagerlyEvaluate(nullptr);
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
  if (!owners_.is_sought(id)) return kj::READY_NOW;
  if (!sender || timer_.now() >= until) {
    search(id);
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
    if (!owners_.is_sought(id)) return kj::READY_NOW;
    if (home == owners_.home_of(id) || home == state_.node()) {
      search(id);
    } else {
      owners_.ask(id, home);
      state_.peers().borrow(home, id, {});
    }
    return kj::READY_NOW;
  });
}

}  // namespace troupe
