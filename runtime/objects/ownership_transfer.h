// How objects outlive a node that goes in order: carries out what Homes decides. What a node keeps for a home
// lies on its disk; to its store that is a remote object which is fetched from there.
//
// Owner: ObjectState, one for each life of its store; what is under way ends with it. Thread: the control
// thread. Errors: what cannot be kept is logged and counts as left, so its home stays.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <cstdint>
#include <deque>
#include <unordered_map>
#include <vector>

#include "core/base/log.h"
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

  // As a borrower.
  void borrow(const ObjectId& id, const Transit& transit);
  void claimed(const ObjectId& id, const Transit& transit);
  void borrowed(const ObjectId& id, bool known);
  void give_back(const ObjectId& id);
  void node_gone(NodeId node);
  std::vector<ObjectId> borrowed_from(NodeId home) const;
  const Owners& homes() const { return homes_; }

  // ownership_transfer_copies.cpp; see wire::OtherStore.
  kj::Promise<std::uint64_t> vacate();
  // Until a borrower may be answered. One that vacate() has not counted must not rely on this node.
  kj::Promise<void> until_it_stays();
  std::uint64_t keep(capnp::List<wire::ObjectView>::Reader objects);
  bool restore(const ObjectId& id);  // in place of a pull; false: it is not kept

 private:
  void taskFailed(kj::Exception&& failure) override;
  kj::Promise<void> seek(const ObjectId& id, kj::TimePoint until);
  void lose(const ObjectId& id);
  void forget(const ObjectId& id);
  kj::Promise<void> keep_next();
  kj::Promise<void> write_down(const ObjectId& id);
  void complain(const std::string& why);

  kj::Timer& timer_;
  ObjectState& state_;
  SpillDisk& disk_;
  Owners homes_;
  kj::TimePoint goes_by_ = kj::origin<kj::TimePoint>();
  std::unordered_map<ObjectId, std::uint64_t> wanted_;  // to be kept, with their sizes
  std::deque<ObjectId> next_;                           // those of them that nobody works on
  std::uint64_t wanted_bytes_ = 0;
  int keepers_ = 0;
  RateLimit complaints_{1, std::chrono::seconds(30)};
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe
