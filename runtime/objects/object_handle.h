// A process's handles to an object: a reference, its bytes, or the memory into which it is written.
//
// ObjectClient (object_client.h) creates them, and they may outlive its session with the store. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "core/base/error.h"
#include "core/codec/attachment.h"
#include "runtime/objects/object_id.h"
#include "runtime/objects/unsealed_buffer.h"

namespace troupe {

class Lender;
class ObjectClient;
struct ObjectSession;  // object_session.h: one attachment to a store

// What a handle keeps for recomputing its object.
class LossListener {
 public:
  virtual ~LossListener() = default;
  virtual void on_lost() = 0;  // Any thread. It may be called more than once.
};

// All references of this process to an object share one handle, which has the process's reference count.
class ObjectHandle final : public Attachment {
 public:
  const ObjectId& id() const { return id_; }
  std::uint64_t size() const { return size_; }
  std::shared_ptr<const Error> lost() const;  // Returns why the object is unreadable, or null.
  // Handles are numbered in the order of their creation.
  std::uint64_t serial() const { return serial_; }
  static std::uint64_t next_serial();
  std::shared_ptr<LossListener> listener() const;
  bool set_listener(const std::shared_ptr<LossListener>& listener);  // Returns false if it has one.
  Kind kind() const override { return Kind::object; }
  // The object is written, but still private to this process. It is sealed when it is sent.
  bool unsealed() const { return holding_ == Holding::unsealed; }
  void retain() override { count_.fetch_add(1, std::memory_order_relaxed); }
  void release() override;

 private:
  friend class ObjectClient;
  friend class ObjectSpace;
  ObjectHandle(std::shared_ptr<ObjectSession> session, const ObjectId& id, std::uint32_t slot,
               std::uint64_t size);
  bool try_retain();
  void mark_lost(std::shared_ptr<const Error> why);
  // The memory is reference-counted by the store, an unsealed buffer of this process, lent by this process,
  // or borrowed from another process (lending.h).
  enum class Holding : std::uint8_t { counted, unsealed, lent, borrowed };

  std::atomic<std::uint32_t> count_{1};
  Holding holding_ = Holding::counted;  // It changes only while the sender's lane is the sole holder.
  std::shared_ptr<Lender> lender_;      // The lender of a borrowed object.
  UnsealedBuffer blank_;                // The buffer of an unsealed object.
  const ObjectId id_;
  const std::uint64_t size_, serial_;
  std::shared_ptr<ObjectSession> session_;
  mutable std::mutex mutex_;  // Guards the members below.
  std::uint32_t slot_, pins_ = 0;
  bool claimed_ = false;  // The store counts a reference for this handle.
  const std::byte* bytes_ = nullptr;
  std::uint64_t offset_ = 0;  // Of `bytes_`.
  std::shared_ptr<const Error> lost_;
  std::shared_ptr<LossListener> listener_;
};

using ObjectList = std::vector<Ref<ObjectHandle>>;

// An object's bytes, which stay valid while a copy of `owner` exists.
struct ObjectBytes {
  std::span<const std::byte> bytes;
  std::shared_ptr<const void> owner;
};

// Memory for an object of at most `size` bytes. Unless it is sealed, the destructor releases it.
class ObjectSpace {
 public:
  ObjectSpace();
  ObjectSpace(ObjectSpace&& other) noexcept;
  ObjectSpace& operator=(ObjectSpace&& other) noexcept;
  ~ObjectSpace();
  std::uint32_t slot() const { return blank_.slot; }
  explicit operator bool() const { return session_ != nullptr; }
  std::byte* bytes() const;
  // Copies `from` to the offset `at`, and prepares new memory chunk by chunk.
  void write(std::uint64_t at, std::span<const std::byte> from);
  // The control thread releases `keep` when no process holds the object any more, or when the store has shut
  // down.
  Ref<ObjectHandle> seal(std::uint64_t size, std::shared_ptr<const void> keep = nullptr);
  // For an object in a message. It is sealed when the message is sent.
  Ref<ObjectHandle> leave_unsealed(std::uint64_t size);

 private:
  friend class ObjectClient;
  std::shared_ptr<ObjectSession> session_;
  UnsealedBuffer blank_;
};

}  // namespace troupe
