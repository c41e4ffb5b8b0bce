// Lets objects outlive their home, by executing the decisions of Owners. Before a drain, a borrower writes
// its copy to disk, and its store treats the copy as a remote object that is fetched from there. After a
// crash, a copy in memory becomes the original, and borrowers without one ask all nodes.
//
// Owner: ObjectState, which has one for each lifetime of its store. Destruction cancels pending work. Thread:
// the control thread. A failed copy is logged and counts as remaining, so its owner keeps running.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <cstdint>
#include <deque>
#include <map>
#include <unordered_map>
#include <vector>

#include "core/base/log.h"
#include "core/cluster/vacancy.h"
#include "core/protocol/objects.capnp.h"
#include "runtime/objects/owners.h"
#include "runtime/objects/store_core.h"

namespace troupe {

class ObjectState;
class SpillDisk;

class OwnershipTransfer final : private kj::TaskSet::ErrorHandler {
 public:
  OwnershipTransfer(kj::Timer& timer, ObjectState& state, SpillDisk& disk)
      : timer_(timer), state_(state), disk_(disk) {}

  // The borrower's side.
  void borrow(const ObjectId& id, const Transit& transit);
  void claimed(const ObjectId& id, const Transit& transit);
  void borrowed(const ObjectId& id, bool known);
  void give_back(const ObjectId& id);
  void node_gone(NodeId node);
  std::vector<ObjectId> borrowed_from(NodeId home) const;
  const Owners& owners() const { return owners_; }

  // ownership_transfer_copies.cpp; see wire::OtherStore.
  kj::Promise<Vacancy> vacate(bool despite_holders);
  // Delays the reply to a new borrower, which must not rely on this node if vacate() has not counted it.
  kj::Promise<void> wait_out_drain();
  std::uint64_t keep(capnp::List<wire::ObjectView>::Reader objects);
  bool restore(const ObjectId& id);  // Replaces a pull. Returns false if there is no local copy.

 private:
  void taskFailed(kj::Exception&& failure) override;
  kj::Promise<void> seek(const ObjectId& id, kj::TimePoint until);
  bool adopt(const ObjectId& id);
  void search(const ObjectId& id);
  kj::Promise<void> search_all(NodeId gone);
  kj::Promise<void> ask_for_copies(NodeId node, NodeId gone, const std::vector<ObjectId>& ids);
  void lose(const ObjectId& id);
  void forget(const ObjectId& id);
  kj::Promise<void> keep_next();
  kj::Promise<void> write_down(const ObjectId& id);
  void complain(const std::string& why);

  kj::Timer& timer_;
  ObjectState& state_;
  SpillDisk& disk_;
  Owners owners_;
  kj::TimePoint drain_deadline_ = kj::origin<kj::TimePoint>();
  std::unordered_map<ObjectId, std::uint64_t> wanted_;  // The objects to copy, with their sizes.
  std::deque<ObjectId> next_;                           // The copies that have not started yet.
  std::map<NodeId, std::vector<ObjectId>> unsearched_;  // By their lost home.
  std::uint64_t wanted_bytes_ = 0;
  int active_copies_ = 0;
  RateLimit complaints_{1, std::chrono::seconds(30)};
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe
