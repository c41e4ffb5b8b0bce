#include "runtime/objects/remote_servant.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>
#include <unordered_map>

#include "core/control/kj_error.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/process_servant.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

constexpr std::uint64_t kMaxRemoteReadBytes = 4 << 20;
constexpr std::uint64_t kMaxRemoteTimeoutMs = std::uint64_t{1} << 40;

Error store_has_shut_down() { return {ErrorKind::unavailable, "the object store has shut down"}; }

std::shared_ptr<ObjectState> require_store(const std::weak_ptr<ObjectState>& weak) {
  auto state = weak.lock();
  if (!state) kj::throwFatalException(kj_exception(store_has_shut_down()));
  return state;
}

void require_within(std::uint64_t offset, std::uint64_t size, std::uint64_t total) {
  if (offset <= total && size <= total - offset) return;
  kj::throwFatalException(kj_exception(Error(
      ErrorKind::invalid_argument,
      fmt::format("a range must end within {} bytes, got {} bytes at offset {}", total, size, offset))));
}

class ObjectReaderServant final : public wire::ObjectReader::Server {
 public:
  explicit ObjectReaderServant(ObjectRegion pinned) : region_(std::move(pinned)) {}

  kj::Promise<void> read(ReadContext context) override {
    std::uint64_t offset = context.getParams().getOffset();
    std::uint32_t size = context.getParams().getSize();
    require_within(0, size, kMaxRemoteReadBytes);
    require_within(offset, size, region_.size);
    auto bytes = context.getResults(capnp::MessageSize{size / sizeof(capnp::word) + 8, 0}).initBytes(size);
    auto done = region_.read(offset, std::as_writable_bytes(std::span(bytes.begin(), bytes.size())));
    if (!done) return kj_exception(done.error());
    return kj::READY_NOW;
  }

 private:
  ObjectRegion region_;
};

// It leaves out the requests that pin memory for the process, because only a local process can unpin it.
class RemoteStoreServant final : public wire::RemoteStore::Server {
 public:
  RemoteStoreServant(const std::shared_ptr<ObjectState>& state, std::uint64_t connection)
      : state_(state), node_(state->node()), process_(state, connection) {}

  kj::Promise<void> attach(AttachContext context) override { return process_.attach(context); }
  kj::Promise<void> cancel(CancelContext context) override { return process_.cancel(context); }
  kj::Promise<void> readRanges(ReadRangesContext context) override { return process_.readRanges(context); }

  kj::Promise<void> create(CreateContext context) override {
    return process_.create(context).then([this, context]() mutable {
      auto blank = context.getResults().getBlank();
      blanks_[blank.getSlot()] = {.offset = blank.getOffset(), .size = blank.getSize()};
    });
  }

  kj::Promise<void> update(UpdateContext context) override {
    auto state = require_same_store();
    for (auto op : context.getParams().getOps()) {
      if (op.isDiscard()) blanks_.erase(op.getDiscard());
      if (!op.isCreated()) continue;
      auto blank = blanks_.extract(op.getCreated().getSlot());
      if (blank && is_own_blank(*state, blank.key()) && op.getCreated().getSize() <= blank.mapped().size)
        state->seal_for_driver(blank.key(), read_id(op.getId()), op.getCreated().getSize());
    }
    return process_.update(context);
  }

  kj::Promise<void> write(WriteContext context) override {
    auto state = require_same_store();
    auto params = context.getParams();
    auto blank = blanks_.find(params.getSlot());
    if (blank == blanks_.end() || !is_own_blank(*state, blank->first)) {
      return kj_exception(
          Error(ErrorKind::invalid_argument,
                fmt::format("slot must be one that the driver is writing, got {}", params.getSlot())));
    }
    capnp::Data::Reader bytes = params.getBytes();
    require_within(params.getOffset(), bytes.size(), blank->second.size);
    auto done = state->place_at(blank->second.offset, blank->second.size)
                    .write(params.getOffset(), std::as_bytes(std::span(bytes.begin(), bytes.size())));
    if (!done) return kj_exception(done.error());
    return kj::READY_NOW;
  }

  kj::Promise<void> open(OpenContext context) override {
    auto params = context.getParams();
    auto timeout = static_cast<StoreCore::Now>(std::min(params.getTimeoutMs(), kMaxRemoteTimeoutMs));
    return require_same_store()
        ->read(read_id(params.getId()), timeout)
        .then([context](std::optional<ObjectRegion> region) mutable -> kj::Promise<void> {
          if (!region) return kj_exception(store_has_shut_down());
          context.getResults().setSize(region->size);
          context.getResults().setReader(kj::heap<ObjectReaderServant>(std::move(*region)));
          return kj::READY_NOW;
        });
  }

 private:
  struct Extent {
    std::uint64_t offset = 0, size = 0;
  };

  // The store takes a slot back when it gives up on the driver, and may then give it to another process.
  bool is_own_blank(ObjectState& state, std::uint32_t slot) const {
    return state.core().has_blank(process_.process(), slot);
  }

  std::shared_ptr<ObjectState> require_same_store() const {
    auto state = require_store(state_);
    if (state->node() != node_) kj::throwFatalException(kj_exception(store_has_shut_down()));
    return state;
  }

  std::weak_ptr<ObjectState> state_;
  NodeId node_;  // A node that rejoins has another arena.
  ProcessServant process_;
  std::unordered_map<std::uint32_t, Extent> blanks_;  // By slot.
};

}  // namespace

kj::Promise<void> RemoteStoreDoor::enter(EnterContext context) {
  auto state = require_store(state_);
  auto connection = connection_.lock();
  if (!connection || connection->get() == nullptr)
    return kj_exception(Error(ErrorKind::invalid_argument, "the connection has already entered the store"));
  auto results = context.getResults();
  results.setStore(kj::heap<RemoteStoreServant>(state, state->accept_driver(kj::mv(*connection))));
  results.setMemory(state->options().memory);
  results.setDisk(state->options().disk);
  return kj::READY_NOW;
}

}  // namespace troupe
