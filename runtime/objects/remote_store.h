// The object store of a node on another machine, for a driver that has none on its own. It copies the bytes
// that a local process would share. docs/design/objects.md explains the design.
//
// Owner: ObjectSession. Each method names its thread. Errors are those of the store, `object_store_full` if
// this process has no memory for a copy, and `unavailable` if the node stops responding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

#include "core/auth/token.h"
#include "core/control/loop.h"
#include "core/protocol/remote_store.capnp.h"
#include "runtime/objects/object_client.h"

namespace troupe {

class RemoteStore {
 public:
  // Returns whether ObjectClient::Outside::find_store has given `where` as a list of HOST:PORT with commas.
  static bool is_remote(const std::string& where);
  // Attaches the session to the first of those stores that admits it. Control thread.
  static kj::Promise<void> attach(ControlLoop& loop, const std::string& where, const Token& token,
                                  const std::shared_ptr<ObjectSession>& session,
                                  wire::ObjectClient::Client client);

  RemoteStore(ControlLoop& loop, ObjectSession& session, ObjectClient::Capacity capacity)
      : loop_(loop), session_(session), capacity_(capacity) {}
  ObjectClient::Capacity capacity() const { return capacity_; }

  // ---- writing ----
  // An object is written into a private buffer, which stands for a blank of the store. Any thread.
  Result<void> allocate(const UnsealedBuffer& blank);
  std::byte* buffer(std::uint32_t slot) const;
  void release(std::uint32_t slot);
  // Waits until the store has the first `size` bytes of the buffer. `post` runs work on the control thread,
  // which must not be the caller.
  using Post = std::function<void(std::function<void()>)>;
  Result<void> upload(std::uint32_t slot, std::uint64_t size, const Post& post);

  // ---- reading ----
  // `timeout_ms` limits the wait until the node has the object. The copy takes as long as it makes progress.
  // Control thread.
  void download(const Ref<ObjectHandle>& object, std::int64_t timeout_ms,
                const ObjectClient::Answer<ObjectBytes>& answer);
  // Returns a copy that another reader still uses. Any thread.
  std::optional<ObjectBytes> find_copy(const ObjectHandle& object) const;
  void forget(const ObjectHandle& object);  // The handle is being destroyed. Any thread.

 private:
  using Buffer = std::shared_ptr<std::byte>;
  struct Copy {
    Ref<ObjectHandle> object;
    Buffer bytes;
  };

  wire::RemoteStore::Client store();  // Its requests fail if the session has ended.
  kj::Promise<void> write(std::uint32_t slot, const Buffer& bytes, std::uint64_t size);
  kj::Promise<void> read(wire::ObjectReader::Client reader, const Buffer& bytes, std::uint64_t size);

  ControlLoop& loop_;
  ObjectSession& session_;
  const ObjectClient::Capacity capacity_;
  mutable std::mutex mutex_;                           // Guards the members below.
  std::unordered_map<std::uint32_t, Buffer> buffers_;  // By slot.
  std::unordered_map<const ObjectHandle*, std::weak_ptr<const Copy>> copies_;
};

}  // namespace troupe
