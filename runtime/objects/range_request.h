// A store's answer to one readRanges request. It reads ranges where their objects are: in memory, on disk, or
// on another node. A range that it cannot read stays empty, and the reader then requests the whole object,
// which finds copies and reports losses.
//
// Owner: the servant, until the promise of answer() has resolved. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <cstdint>
#include <vector>

#include "core/protocol/objects.capnp.h"
#include "runtime/objects/object_range.h"
#include "runtime/objects/object_region.h"

namespace troupe {

class ObjectState;

class RangeRequest {
 public:
  enum class Reach : std::uint8_t { this_node, cluster };

  // Throws if the request exceeds the limits of ObjectRange.
  template <class Context>
  static kj::Promise<void> serve(ObjectState& state, Context context, Reach reach) {
    auto request = kj::heap<RangeRequest>(context.getParams().getRanges());
    request->parts_ =
        context.getResults(request->reply_size()).initParts(static_cast<unsigned>(request->ranges_.size()));
    kj::Promise<void> answered = request->answer(state, reach);
    return answered.attach(kj::mv(request));
  }

  explicit RangeRequest(capnp::List<wire::ObjectRange>::Reader ranges);

 private:
  capnp::MessageSize reply_size() const;
  kj::Promise<void> answer(ObjectState& state, Reach reach);
  void read_from_memory(const ObjectRegion& region, unsigned index);
  kj::Promise<void> read_from_disk(ObjectState& state, unsigned index);
  kj::Promise<void> read_from_home(ObjectState& state, NodeId home, const std::vector<unsigned>& indexes);

  std::vector<ObjectRange> ranges_;
  std::uint64_t bytes_ = 0;
  capnp::List<capnp::Data>::Builder parts_;
};

}  // namespace troupe
