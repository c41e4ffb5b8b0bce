#include "runtime/objects/small_fetches.h"

#include <algorithm>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {

void SmallFetches::taskFailed(kj::Exception&& failure) {
  log(Level::warning, "fetching small objects failed: " + error_of(failure).message);
}

void SmallFetches::pull(const ObjectId& id) {
  NodeId home = state_.succession().owners().home_of(id);
  wanted_.insert(id);
  auto [queue, is_idle] = queues_.try_emplace(home);
  queue->second.push_back(id);
  if (is_idle) tasks_.add(kj::evalLater([this, home] { return fetch_next(home); }));
}

// The home may never reply, so the pull ends without waiting for it.
void SmallFetches::stop(const ObjectId& id) {
  if (wanted_.erase(id) == 0) return;
  tasks_.add(kj::evalLater(
      [this, id] { state_.aborted(id, Error(ErrorKind::cancelled, "the object is no longer needed")); }));
}

void SmallFetches::pass_on(const ObjectId& id) {
  if (wanted_.erase(id) > 0) state_.puller()->pull(id);
}

kj::Promise<void> SmallFetches::fetch_next(NodeId home) {
  std::deque<ObjectId>& queue = queues_.at(home);
  if (queue.empty()) {
    queues_.erase(home);
    return kj::READY_NOW;
  }
  auto end = queue.begin() + static_cast<std::ptrdiff_t>(std::min(queue.size(), kMaxBatch));
  std::vector<ObjectId> ids(queue.begin(), end);
  queue.erase(queue.begin(), end);
  auto reply = state_.peers().when_reached(home).then([ids](wire::OtherStore::Client peer) {
    auto request = peer.fetchSmallRequest();
    write_ids(request.initIds(static_cast<unsigned>(ids.size())), ids);
    return request.send();
  });
  // The puller retries.
  auto pass_all_on = [this, ids](kj::Exception&&) {
    for (const ObjectId& id : ids) pass_on(id);
  };
  return reply
      .then([this, home, ids](capnp::Response<wire::OtherStore::FetchSmallResults>&& response) {
        auto stored = store(home, ids, response.getObjects());
        return stored.attach(kj::mv(response));
      })
      .catch_(kj::mv(pass_all_on))
      .then([this, home] { return fetch_next(home); });
}

kj::Promise<void> SmallFetches::store(NodeId home, const std::vector<ObjectId>& ids,
                                      capnp::List<wire::SmallObject>::Reader objects) {
  KJ_REQUIRE(objects.size() == ids.size());
  kj::Vector<kj::Promise<void>> stored;
  for (unsigned i = 0; i < objects.size(); ++i) {
    const ObjectId& id = ids[i];
    if (objects[i].isPostponed()) {
      queues_.at(home).push_back(id);
    } else if (!objects[i].isBytes()) {
      pass_on(id);
    } else if (wanted_.erase(id) > 0) {
      capnp::Data::Reader bytes = objects[i].getBytes();
      auto fill = [this, id, bytes](const ObjectHost::Region& place) {
        if (auto written = place.write(0, std::as_bytes(std::span(bytes.begin(), bytes.size()))); !written)
          return state_.aborted(id, written.error());
        state_.sealed(id);
      };
      auto fail = [this, id](kj::Exception&& failure) { state_.aborted(id, error_of(failure)); };
      stored.add(state_.reserve(id, bytes.size()).then(kj::mv(fill), kj::mv(fail)).eagerlyEvaluate(nullptr));
    }
  }
  return kj::joinPromises(stored.releaseAsArray());
}

kj::Promise<void> SmallFetches::serve(ObjectState& state, Context context) {
  auto ids = context.getParams().getIds();
  KJ_REQUIRE(ids.size() <= kMaxBatch);
  auto objects = context.getResults(capnp::MessageSize{ids.size() * 4UL + 8, 0}).initObjects(ids.size());
  std::vector<ObjectId> chosen;
  std::vector<unsigned> indexes;
  std::uint64_t total = 0;
  for (unsigned i = 0; i < ids.size(); ++i) {
    std::optional<std::uint64_t> size = state.size_of(read_id(ids[i]));
    if (!size || *size > kMaxObjectBytes) continue;
    if (total >= kMaxReplyBytes) {
      objects[i].setPostponed();
      continue;
    }
    total += *size;
    chosen.push_back(read_id(ids[i]));
    indexes.push_back(i);
  }
  return state.read_all(chosen).then([objects, indexes](const ObjectState::Regions& regions) mutable {
    for (std::size_t i = 0; i < regions.size(); ++i) {
      const auto& region = regions[i];
      if (!region) continue;
      auto bytes = objects[indexes[i]].initBytes(static_cast<unsigned>(region->size));
      if (!region->read(0, std::as_writable_bytes(std::span(bytes.begin(), bytes.size()))))
        objects[indexes[i]].setAbsent();
    }
  });
}

}  // namespace troupe
