// Fetches small objects from their homes in batches, inside RPC replies. A connection and a thread for each
// would cost far more than its bytes. Objects that turn out to be large are passed on to the ObjectPuller.
//
// Owner: ObjectState, which has one for each lifetime of its store. Destruction cancels pending work. Thread:
// the control thread.
#pragma once

#include <kj/async.h>

#include <cstdint>
#include <deque>
#include <map>
#include <unordered_set>
#include <vector>

#include "core/protocol/objects.capnp.h"
#include "runtime/objects/object_id.h"

namespace troupe {

class ObjectState;

class SmallFetches final : private kj::TaskSet::ErrorHandler {
 public:
  static constexpr std::uint64_t kMaxObjectBytes = 128 << 10, kMaxReplyBytes = 1 << 20;
  static constexpr std::size_t kMaxBatch = 128;

  explicit SmallFetches(ObjectState& state) : state_(state) {}

  // These work like those of ObjectPuller.
  void pull(const ObjectId& id);
  void stop(const ObjectId& id);

  // The home's side.
  using Context = capnp::CallContext<wire::OtherStore::FetchSmallParams, wire::OtherStore::FetchSmallResults>;
  static kj::Promise<void> serve(ObjectState& state, Context context);

 private:
  void taskFailed(kj::Exception&& failure) override;
  kj::Promise<void> fetch_next(NodeId home);
  kj::Promise<void> store(NodeId home, const std::vector<ObjectId>& ids,
                          capnp::List<wire::SmallObject>::Reader objects);
  void pass_on(const ObjectId& id);

  ObjectState& state_;
  std::map<NodeId, std::deque<ObjectId>>
      queues_;                           // A home has an entry while a request to it is in progress.
  std::unordered_set<ObjectId> wanted_;  // The queued and requested objects that were not stopped.
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe
