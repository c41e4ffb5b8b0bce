#include "runtime/objects/remote_store.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <future>
#include <new>

#include "core/control/kj_error.h"
#include "runtime/objects/object_session.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

// The node copies a chunk on its control thread, and other requests of the driver wait behind the window.
constexpr std::uint64_t kRemoteChunkBytes = 256 << 10;
constexpr std::uint64_t kRemoteWindowChunks = 16;
constexpr auto kRemoteChunkTimeout = 60 * kj::SECONDS;
constexpr auto kRemoteEntryTimeout =
    4 * kj::SECONDS;  // ObjectClient::kAttachMs leaves time for another node.
constexpr std::int64_t kMaxRemoteOpenMs = std::int64_t{24} * 3'600'000;
constexpr std::align_val_t kRemoteBufferAlignment{64};

template <class T>
kj::Promise<T> unless_silent(kj::Timer& timer, kj::Duration limit, kj::Promise<T> reply) {
  return reply.exclusiveJoin(timer.afterDelay(limit).then([limit]() -> kj::Promise<T> {
    return kj_exception(Error(ErrorKind::unavailable,
                              fmt::format("the object store that this program uses on another machine has "
                                          "not responded for {} s",
                                          limit / kj::SECONDS)));
  }));
}

Result<std::shared_ptr<std::byte>> allocate_private(std::uint64_t size) {
  void* bytes = ::operator new(std::max<std::uint64_t>(size, 1), kRemoteBufferAlignment, std::nothrow);
  if (bytes == nullptr) {
    return Error(ErrorKind::object_store_full,
                 fmt::format("this process cannot allocate {} bytes for its copy of an object", size));
  }
  return std::shared_ptr<std::byte>(static_cast<std::byte*>(bytes),
                                    [](std::byte* own) { ::operator delete(own, kRemoteBufferAlignment); });
}

void require_complete(std::uint64_t bytes, std::uint64_t expected) {
  if (bytes >= expected) return;
  kj::throwFatalException(kj_exception(Error(
      ErrorKind::internal, fmt::format("the object store must have {} bytes, got {}", expected, bytes))));
}

// Copies an object in chunks, of which a fixed number are in flight.
class ChunkedCopy {
 public:
  using Step = std::function<kj::Promise<void>(std::uint64_t offset, std::uint32_t size)>;

  static kj::Promise<void> run(kj::Timer& timer, std::uint64_t size, Step step) {
    auto copy = kj::heap<ChunkedCopy>(timer, size, std::move(step));
    kj::Vector<kj::Promise<void>> lanes;
    for (std::uint64_t i = 0; i < kRemoteWindowChunks && copy->next_ < size; ++i) lanes.add(copy->proceed());
    return kj::joinPromises(lanes.releaseAsArray()).attach(kj::mv(copy));
  }

  ChunkedCopy(kj::Timer& timer, std::uint64_t size, Step step)
      : timer_(timer), size_(size), step_(std::move(step)) {}

 private:
  kj::Promise<void> proceed() {
    if (next_ == size_) return kj::READY_NOW;
    auto size = static_cast<std::uint32_t>(std::min(kRemoteChunkBytes, size_ - next_));
    std::uint64_t offset = std::exchange(next_, next_ + size);
    return unless_silent(timer_, kRemoteChunkTimeout, step_(offset, size))
        .then([this] { return proceed(); },
              [this](kj::Exception&& failure) -> kj::Promise<void> {
                next_ = size_;
                return kj::mv(failure);
              });
  }

  kj::Timer& timer_;
  std::uint64_t size_, next_ = 0;
  Step step_;
};

kj::Promise<void> enter_store(ControlLoop& loop, const Address& address, const Token& token,
                              const std::shared_ptr<ObjectSession>& session,
                              wire::ObjectClient::Client client) {
  return rpc_connect(loop, address, token)
      .then([&loop, session, client = kj::mv(client)](kj::Own<RpcConnection> connection) mutable {
        auto entered = connection->bootstrap().castAs<wire::RemoteStoreDoor>().enterRequest().send();
        session->connection = kj::mv(connection);
        return entered.then([&loop, session,
                             client](capnp::Response<wire::RemoteStoreDoor::EnterResults> door) mutable {
          session->store = wire::ObjectStore::Client(door.getStore());
          session->remote = std::make_shared<RemoteStore>(
              loop, *session, ObjectClient::Capacity{door.getMemory(), door.getDisk()});
          auto request = door.getStore().attachRequest();
          request.setClient(client);
          request.setTakesOverflow(true);
          return request.send().then([session](capnp::Response<wire::ObjectStore::AttachResults> attached) {
            session->node = {attached.getNode()};
            session->cluster = attached.getCluster();
            session->process = attached.getProcess();
          });
        });
      });
}

}  // namespace

bool RemoteStore::is_remote(const std::string& where) {
  return !where.starts_with('@') && where.find('/') == std::string::npos &&
         where.find(':') != std::string::npos;
}

kj::Promise<void> RemoteStore::attach(ControlLoop& loop, const std::string& where, const Token& token,
                                      const std::shared_ptr<ObjectSession>& session,
                                      wire::ObjectClient::Client client) {
  std::size_t comma = where.find(',');
  std::string first = where.substr(0, comma);
  std::string others = comma == std::string::npos ? "" : where.substr(comma + 1);
  auto address = parse_address(first);
  if (!address) return kj_exception(address.error());
  auto try_others = [&loop, first, others, token, session,
                     client](kj::Exception&& failure) mutable -> kj::Promise<void> {
    session->store = nullptr;
    session->connection = nullptr;
    session->remote = nullptr;
    if (!others.empty()) return attach(loop, others, token, session, client);
    return kj_exception(
        Error(ErrorKind::unavailable, fmt::format("this machine has no node, and the store at {} failed: {}",
                                                  first, error_of(failure).message)));
  };
  return unless_silent(loop.timer(), kRemoteEntryTimeout, enter_store(loop, *address, token, session, client))
      .catch_(kj::mv(try_others));
}

wire::RemoteStore::Client RemoteStore::store() {
  KJ_IF_MAYBE (store, session_.store) return store->castAs<wire::RemoteStore>();
  return kj_exception(Error(ErrorKind::object_lost, "the node's object store has shut down"));
}

// ---- writing ----

Result<void> RemoteStore::allocate(const UnsealedBuffer& blank) {
  auto bytes = allocate_private(blank.size);
  if (!bytes) return bytes.error();
  std::lock_guard lock(mutex_);
  buffers_[blank.slot] = std::move(*bytes);
  return {};
}

std::byte* RemoteStore::buffer(std::uint32_t slot) const {
  std::lock_guard lock(mutex_);
  return buffers_.at(slot).get();
}

void RemoteStore::release(std::uint32_t slot) {
  std::lock_guard lock(mutex_);
  buffers_.erase(slot);
}

kj::Promise<void> RemoteStore::write(std::uint32_t slot, const Buffer& bytes, std::uint64_t size) {
  auto to = std::make_shared<wire::RemoteStore::Client>(store());
  return ChunkedCopy::run(loop_.timer(), size, [to, slot, bytes](std::uint64_t offset, std::uint32_t length) {
    auto request = to->writeRequest(capnp::MessageSize{length / sizeof(capnp::word) + 8, 0});
    request.setSlot(slot);
    request.setOffset(offset);
    std::memcpy(request.initBytes(length).begin(), bytes.get() + offset, length);
    return request.send().ignoreResult();
  });
}

Result<void> RemoteStore::upload(std::uint32_t slot, std::uint64_t size, const Post& post) {
  Buffer bytes;
  {
    std::lock_guard lock(mutex_);
    bytes = buffers_.at(slot);
  }
  auto outcome = std::make_shared<std::promise<Result<void>>>();
  auto result = outcome->get_future();
  post([this, session = session_.shared_from_this(), slot, bytes, size, outcome = std::move(outcome)] {
    loop_.spawn("uploading an object",
                write(slot, bytes, size)
                    .then([outcome] { outcome->set_value({}); },
                          [outcome](kj::Exception&& failure) { outcome->set_value(error_of(failure)); }));
  });
  try {
    return result.get();
  } catch (const std::future_error&) {  // The control thread has dropped the work.
    return Error(ErrorKind::unavailable, "this program is disconnecting from the cluster");
  }
}

// ---- reading ----

kj::Promise<void> RemoteStore::read(wire::ObjectReader::Client reader, const Buffer& bytes,
                                    std::uint64_t size) {
  auto from = std::make_shared<wire::ObjectReader::Client>(kj::mv(reader));
  return ChunkedCopy::run(loop_.timer(), size, [from, bytes](std::uint64_t offset, std::uint32_t length) {
    auto request = from->readRequest();
    request.setOffset(offset);
    request.setSize(length);
    return request.send().then(
        [bytes, offset, length](capnp::Response<wire::ObjectReader::ReadResults> part) {
          require_complete(part.getBytes().size(), length);
          std::memcpy(bytes.get() + offset, part.getBytes().begin(), length);
        });
  });
}

void RemoteStore::download(const Ref<ObjectHandle>& object, std::int64_t timeout_ms,
                           const ObjectClient::Answer<ObjectBytes>& answer) {
  timeout_ms = std::clamp<std::int64_t>(timeout_ms, 0, kMaxRemoteOpenMs);
  auto request = store().openRequest();
  write_id(request.initId(), object->id());
  request.setTimeoutMs(static_cast<std::uint64_t>(timeout_ms));
  // The handle keeps the session, and so this object, alive.
  auto copy = std::make_shared<Copy>(Copy{object, nullptr});
  auto fill = [this, copy](capnp::Response<wire::RemoteStore::OpenResults> opened) -> kj::Promise<void> {
    require_complete(opened.getSize(), copy->object->size());
    auto bytes = allocate_private(copy->object->size());
    if (!bytes) return kj_exception(bytes.error());
    copy->bytes = std::move(*bytes);
    return read(opened.getReader(), copy->bytes, copy->object->size());
  };
  auto succeed = [this, copy, answer] {
    {
      std::lock_guard lock(mutex_);
      copies_[copy->object.get()] = copy;
    }
    answer(ObjectBytes{{copy->bytes.get(), copy->object->size()}, copy});
  };
  auto fail = [answer](kj::Exception&& failure) {
    Error why = error_of(failure);
    if (connection_lost(failure)) why.kind = ErrorKind::object_lost;  // The session ends with the connection.
    answer(std::move(why));
  };
  kj::Promise<capnp::Response<wire::RemoteStore::OpenResults>> opened = request.send();
  loop_.spawn(
      "downloading an object",
      unless_silent(loop_.timer(), timeout_ms * kj::MILLISECONDS + kRemoteChunkTimeout, kj::mv(opened))
          .then(kj::mv(fill))
          .then(kj::mv(succeed), kj::mv(fail)));
}

std::optional<ObjectBytes> RemoteStore::find_copy(const ObjectHandle& object) const {
  std::lock_guard lock(mutex_);
  auto found = copies_.find(&object);
  std::shared_ptr<const Copy> copy = found == copies_.end() ? nullptr : found->second.lock();
  if (!copy) return std::nullopt;
  std::span<const std::byte> bytes(copy->bytes.get(), object.size());
  return ObjectBytes{bytes, std::move(copy)};
}

void RemoteStore::forget(const ObjectHandle& object) {
  std::lock_guard lock(mutex_);
  copies_.erase(&object);
}

}  // namespace troupe
