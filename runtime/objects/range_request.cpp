#include "runtime/objects/range_request.h"

#include <map>
#include <memory>

#include "runtime/objects/disk_promise.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {

RangeRequest::RangeRequest(capnp::List<wire::ObjectRange>::Reader ranges) {
  KJ_REQUIRE(ranges.size() <= ObjectRange::kMaxPerRequest);
  for (auto range : ranges) {
    KJ_REQUIRE(range.getSize() <= ObjectRange::kMaxRequestBytes - bytes_);
    bytes_ += range.getSize();
    ranges_.push_back({read_id(range.getId()), range.getOffset(), range.getSize()});
  }
}

capnp::MessageSize RangeRequest::reply_size() const {
  return {bytes_ / sizeof(capnp::word) + 2 * ranges_.size() + 8, 0};
}

kj::Promise<void> RangeRequest::answer(ObjectState& state, Reach reach) {
  kj::Vector<kj::Promise<void>> reads;
  auto add = [&](kj::Promise<void> read) { reads.add(read.eagerlyEvaluate([](kj::Exception&&) {})); };
  std::map<NodeId, std::vector<unsigned>> remote;
  for (unsigned i = 0; i < ranges_.size(); ++i) {
    const ObjectId& id = ranges_[i].id;
    if (auto copy = state.core().copy_or_spill_source(id)) {
      read_from_memory(state.place_at(copy->offset, copy->size), i);
    } else if (state.is_on_disk(id)) {
      add(read_from_disk(state, i));
    } else if (state.core().size_of(id)) {  // It is being restored for another reader.
      add(state.read(id).then([this, i](const std::optional<ObjectRegion>& region) {
        if (region) read_from_memory(*region, i);
      }));
    } else if (reach == Reach::cluster && state.core().has(id)) {
      NodeId home = state.succession().owners().home_of(id);
      if (home != state.node()) remote[home].push_back(i);
    }
  }
  for (const auto& [home, indexes] : remote) add(read_from_home(state, home, indexes));
  return kj::joinPromises(reads.releaseAsArray());
}

void RangeRequest::read_from_memory(const ObjectRegion& region, unsigned index) {
  const ObjectRange& range = ranges_[index];
  if (range.offset > region.size || range.size > region.size - range.offset) return;
  auto part = parts_.init(index, static_cast<unsigned>(range.size));
  if (!region.read(range.offset, std::as_writable_bytes(std::span(part.begin(), part.size()))))
    parts_.init(index, 0);
}

kj::Promise<void> RangeRequest::read_from_disk(ObjectState& state, unsigned index) {
  const ObjectRange& range = ranges_[index];
  auto buffer = std::make_shared<kj::Array<kj::byte>>(kj::heapArray<kj::byte>(range.size));
  auto begin = [&](SpillDisk::Done done) {
    auto* to = reinterpret_cast<std::byte*>(buffer->begin());
    state.disk().read_at(range.id, range.offset, to, range.size, std::move(done));
  };
  return on_disk(buffer, begin).then([this, index, buffer] { parts_.set(index, buffer->asPtr()); });
}

kj::Promise<void> RangeRequest::read_from_home(ObjectState& state, NodeId home,
                                               const std::vector<unsigned>& indexes) {
  auto ask = [this, indexes](wire::OtherStore::Client peer) {
    std::vector<ObjectRange> ranges;
    ranges.reserve(indexes.size());
    for (unsigned index : indexes) ranges.push_back(ranges_[index]);
    auto request = peer.readRangesRequest();
    write_ranges(request.initRanges(static_cast<unsigned>(ranges.size())), ranges);
    return request.send();
  };
  auto copy = [this, indexes](capnp::Response<wire::OtherStore::ReadRangesResults>&& reply) {
    auto parts = reply.getParts();
    KJ_REQUIRE(parts.size() == indexes.size());
    for (unsigned i = 0; i < parts.size(); ++i) parts_.set(indexes[i], parts[i]);
  };
  return state.peers().when_reached(home).then(kj::mv(ask)).then(kj::mv(copy));
}

}  // namespace troupe
