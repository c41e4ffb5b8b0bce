// Copies the objects of a draining node to their borrowers.
#include <algorithm>
#include <map>
#include <numeric>

#include "core/control/kj_error.h"
#include "runtime/objects/disk_promise.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/ownership_transfer.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

constexpr auto kDrainTimeout = 15 * kj::SECONDS, kBorrowersAnswer = 4 * kj::SECONDS;
constexpr auto kAfterFailure = 5 * kj::SECONDS;
constexpr int kMaxConcurrentCopies = 4;

using Sizes = std::vector<std::pair<ObjectId, std::uint64_t>>;

kj::Promise<std::uint64_t> ask_to_keep(wire::OtherStore::Client& peer, const Sizes& objects) {
  auto call = peer.keepRequest();
  auto list = call.initObjects(static_cast<unsigned>(objects.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    write_id(list[i].initId(), objects[i].first);
    list[i].setSize(objects[i].second);
  }
  return call.send().then([](auto&& answer) { return answer.getLeft(); });
}

}  // namespace

kj::Promise<Vacancy> OwnershipTransfer::vacate(bool despite_holders) {
  std::uint64_t held_here = 0;
  std::map<NodeId, Sizes> lent;
  for (const StoreCore::View& one : state_.core().list(0, state_.now())) {
    held_here += one.holders != 0 || one.transits != 0;
    for (NodeId node : one.borrowers)
      lent[node].emplace_back(one.id, owners_.kept(one.id).value_or(one.size));
  }
  if (held_here != 0 && !despite_holders) return Vacancy{held_here, held_here};
  drain_deadline_ = timer_.now() + kDrainTimeout;
  auto all = kj::heapArrayBuilder<kj::Promise<std::uint64_t>>(lent.size());
  for (auto& one : lent) {
    std::uint64_t count = one.second.size();
    auto left = state_.peers().when_reached(one.first).then(
        [objects = std::move(one.second)](wire::OtherStore::Client peer) {
          return ask_to_keep(peer, objects);
        });
    all.add(timer_.timeoutAfter(kBorrowersAnswer, kj::mv(left)).catch_([count](kj::Exception&&) {
      return count;
    }));
  }
  return kj::joinPromises(all.finish()).then([held_here](kj::Array<std::uint64_t>&& left) {
    return Vacancy{std::accumulate(left.begin(), left.end(), std::uint64_t{0}), held_here};
  });
}

kj::Promise<void> OwnershipTransfer::wait_out_drain() {
  if (timer_.now() >= drain_deadline_) return kj::READY_NOW;
  return timer_.atTime(drain_deadline_);
}

std::uint64_t OwnershipTransfer::keep(capnp::List<wire::ObjectView>::Reader objects) {
  std::uint64_t left = 0, used = state_.core().usage().spilled + owners_.kept_bytes();
  for (auto object : objects) {
    ObjectId id = read_id(object.getId());
    if (!state_.core().has(id) || owners_.kept(id)) continue;
    ++left;
    if (wanted_.count(id) != 0) continue;
    if (used + wanted_bytes_ + object.getSize() > state_.options().disk) {
      complain("the disk space for objects is full; increase this node's --object-disk");
      continue;
    }
    wanted_bytes_ += wanted_[id] = object.getSize();
    next_.push_back(id);
  }
  while (active_copies_ < kMaxConcurrentCopies && !next_.empty()) {
    ++active_copies_;
    tasks_.add(keep_next());
  }
  return left;
}

kj::Promise<void> OwnershipTransfer::keep_next() {
  if (next_.empty()) {
    --active_copies_;
    return kj::READY_NOW;
  }
  ObjectId id = next_.front();
  next_.pop_front();
  auto failed = [this, id](kj::Exception&& failure) -> kj::Promise<void> {
    if (!state_.core().has(id)) return kj::READY_NOW;
    complain(error_of(failure).message);
    return timer_.afterDelay(kAfterFailure);
  };
  return write_down(id).catch_(kj::mv(failed)).then([this, id] {
    wanted_bytes_ -= wanted_.extract(id).mapped();
    return keep_next();
  });
}

kj::Promise<void> OwnershipTransfer::write_down(const ObjectId& id) {
  return state_.read(id).then([this, id](std::optional<ObjectHost::Region>&& found) -> kj::Promise<void> {
    if (!found) return kj::READY_NOW;
    ObjectHost::Region place = std::move(*found);
    auto written = on_disk(state_.memory(), [&](SpillDisk::Done done) {
      disk_.write(id, state_.address_of(place), place.size, std::move(done));
    });
    return written.then([this, id, place] {
      if (state_.core().copy(id) && !state_.core().size_of(id))
        owners_.keep(id, place.size);
      else
        disk_.remove(id);  // The object was released or adopted in the meantime.
    });
  });
}

bool OwnershipTransfer::restore(const ObjectId& id) {
  std::optional<std::uint64_t> size = owners_.kept(id);
  if (!size) return false;
  auto reserved = kj::evalLater([this, id, bytes = *size] { return state_.reserve(id, bytes); });
  auto read = reserved.then([this, id](ObjectHost::Region&& place) {
    return on_disk(state_.memory(), [&](SpillDisk::Done done) {
      disk_.read(id, state_.address_of(place), place.size, std::move(done));
    });
  });
  tasks_.add(read.then([this, id] { state_.sealed(id); },
                       [this, id](kj::Exception&& failure) { state_.aborted(id, error_of(failure)); }));
  return true;
}

}  // namespace troupe
