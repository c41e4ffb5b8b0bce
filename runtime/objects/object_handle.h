// What a process holds of one object: a reference, its bytes, or the memory that it is written into.
//
// All come from ObjectClient (object_client.h), and may outlive its attachment to the store. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>

#include "core/base/error.h"
#include "core/codec/attachment.h"
#include "runtime/objects/object_id.h"
#include "runtime/objects/unsealed_buffer.h"

namespace troupe {

class Lender;
class ObjectClient;
struct ObjectSession;  // object_session.h: one attachment to a store

// An object as this process holds it: one for all its references. Its count is the process's count.
class ObjectHandle final : public Attachment {
 public:
  const ObjectId& id() const { return id_; }
  std::uint64_t size() const { return size_; }
  std::shared_ptr<const Error> lost() const;  // why it cannot be read any more; null: it can
  Kind kind() const override { return Kind::object; }
  // Written, and nobody knows of it yet: it is sealed when it is sent.
  bool unsealed() const { return holding_ == Holding::unsealed; }
  void retain() override { count_.fetch_add(1, std::memory_order_relaxed); }
  void release() override;

 private:
  friend class ObjectClient;
  friend class ObjectSpace;
  ObjectHandle(std::shared_ptr<ObjectSession> session, const ObjectId& id, std::uint32_t slot,
               std::uint64_t size);
  bool try_retain();
  // Whose the memory is: the store's, which counts references; a blank of this process; lent by it; borrowed
  // from another (lending.h).
  enum class Holding : std::uint8_t { counted, unsealed, lent, borrowed };

  std::atomic<std::uint32_t> count_{1};
  Holding holding_ = Holding::counted;  // changes while the sender's lane is its only holder
  std::shared_ptr<Lender> lender_;      // borrowed: who gets it back
  UnsealedBuffer blank_;                // unsealed
  const ObjectId id_;
  const std::uint64_t size_;
  std::shared_ptr<ObjectSession> session_;
  mutable std::mutex mutex_;  // guards what follows
  std::uint32_t slot_, pins_ = 0;
  bool claimed_ = false;  // the store counts a hold for it
  const std::byte* bytes_ = nullptr;
  std::shared_ptr<const Error> lost_;
};

// An object's bytes, which stay while a copy of `owner` lives.
struct ObjectBytes {
  std::span<const std::byte> bytes;
  std::shared_ptr<const void> owner;
};

// Memory for an object of `size` bytes at most; sealed, or given back when it is dropped.
class ObjectSpace {
 public:
  ObjectSpace();
  ObjectSpace(ObjectSpace&& other) noexcept;
  ObjectSpace& operator=(ObjectSpace&& other) noexcept;
  ~ObjectSpace();
  std::uint32_t slot() const { return blank_.slot; }
  explicit operator bool() const { return session_ != nullptr; }
  std::byte* bytes() const;
  // Copies `from` to `at`, making memory that is new ready piece by piece.
  void write(std::uint64_t at, std::span<const std::byte> from);
  // With `keep`, the object is watched: `keep` is dropped, on the control thread, when no process holds the
  // object any more, or when the store has ended.
  Ref<ObjectHandle> seal(std::uint64_t size, std::shared_ptr<const void> keep = nullptr);
  // For a message: sealed when that is sent.
  Ref<ObjectHandle> leave_unsealed(std::uint64_t size);

 private:
  friend class ObjectClient;
  std::shared_ptr<ObjectSession> session_;
  UnsealedBuffer blank_;
};

}  // namespace troupe
