// The object store as a process of its node uses it: attaching, writing and reading objects, counting
// references.
//
// A process attaches when it first needs the store. Small objects are written into blanks it holds in
// reserve, and objects are read by pinning them in the shared table: neither takes a message. What the store
// must know goes in order and in batches over the control thread.
//
// Owner: the process, to its end; get() is the only one. Any thread, unless it says otherwise. Bounded:
// blanks in reserve are given back when they are idle or the store asks; every wait has a limit. Errors:
// unavailable (the cluster has no store, or it ended), object_store_full, object_lost, deadline_exceeded.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/auth/token.h"
#include "core/codec/attachment.h"
#include "runtime/objects/object_handle.h"
#include "runtime/objects/object_range.h"
#include "runtime/objects/object_table.h"
#include "runtime/objects/store_core.h"

namespace kj {
template <typename T>
class Promise;
}

namespace troupe {

class ControlLoop;

class ObjectClient {
 public:
  static constexpr std::uint64_t kLargestReserved = 4 << 20;  // larger objects ask for their memory
  static constexpr std::int64_t kAttachMs = 10'000;

  template <class T>
  using Answer = std::function<void(Result<T>)>;
  struct Outside {
    ControlLoop* loop = nullptr;
    std::function<kj::Promise<std::string>()> find_store;  // a socket or see RemoteStore; control thread
    std::optional<Token> token;
  };

  static ObjectClient& get();
  // Before the first use, and at the end of the process's part in the cluster; on the control thread.
  void configure(Outside outside);
  void end();
  // In a forked child: what it has of objects stays readable, and the parent's claims are left alone.
  static void leave_to_parent();

  // ---- writing ----
  // From the reserve, at once; empty when there is none: reserve() waits for it. Attaches in the background.
  ObjectSpace try_reserve(std::uint64_t size);
  // The answer comes on the control thread. Returns a ticket for give_up.
  std::uint64_t reserve(std::uint64_t size, std::int64_t patience_ms,
                        Answer<std::shared_ptr<ObjectSpace>> answer);
  Result<ObjectSpace> reserve_now(std::uint64_t size,
                                  std::int64_t patience_ms);  // waits; not on the control thread

  // ---- reading ----
  // At once, when it is in memory where it was last.
  std::optional<ObjectBytes> try_open(ObjectHandle& object);
  std::uint64_t open(Ref<ObjectHandle> object, std::int64_t patience_ms, Answer<ObjectBytes> answer);
  Result<ObjectBytes> open_now(ObjectHandle& object,
                               std::int64_t patience_ms);  // waits; not on the control thread
  // Reads ranges of objects that the caller refers to, within the limits of ObjectRange. Calls `done` on any
  // thread with a part for each range, which is empty if only open() can get it. It has no time limit.
  using Parts = std::vector<std::vector<std::byte>>;
  void read_ranges(std::vector<ObjectRange> ranges, const std::function<void(Parts)>& done);
  // The same bytes, to be written by the only reader there is: of an object made for one message.
  std::byte* writable(const ObjectHandle& pinned);
  // Maps the same bytes again, so that writes change only this process's copy of a page. The object must stay
  // pinned meanwhile. Returns null if the bytes are not in shared memory or cannot be mapped.
  static std::shared_ptr<std::byte> map_copy_on_write(const ObjectHandle& pinned, std::uint64_t offset,
                                                      std::uint64_t size);
  // What seal() keeps for an object that this process watches; null: it does not, or it is gone.
  std::shared_ptr<const void> kept(const ObjectId& id) const;
  std::size_t watched() const;  // objects; for tests
  // Calls `done` on any thread when the store has admitted the task and has loaded these distinct objects, or
  // has failed to. The task stays admitted until give_up() gets the returned ticket.
  std::uint64_t prepare_task(std::string name, ObjectList arguments, std::function<void()> done);
  Ref<ObjectHandle> find(
      const ObjectId& id);  // Returns null unless this process has a reference that is not lost.
  void declare_lost(ObjectHandle& object, const Error& why);
  // The answer may still come.
  void give_up(std::uint64_t ticket);

  // ---- references in messages ----
  struct Traveller {
    ObjectId id;
    Transit transit;
    std::uint32_t slot = 0;
    std::uint64_t size = 0;
    std::uint32_t fingerprint = 0;
  };
  // Returns a hash of samples of the object's bytes, or 0 if it is unknown.
  std::uint32_t fingerprint_of(const ObjectHandle& object) const;
  std::uint64_t new_channel() { return channels_.fetch_add(1, std::memory_order_relaxed) + 1; }
  Traveller send(ObjectHandle& object, std::uint64_t channel);  // seals it if need be
  void tell_now();  // the store, of what was sent: other nodes will ask it
  Ref<ObjectHandle> receive(const Traveller& from);
  Ref<ObjectHandle> receive_held(const ObjectId& id, std::uint64_t size);  // Another process keeps it alive.
  // Memory that is lent with a message, instead (lending.h).
  ObjectSpace lend(ObjectHandle& unsealed, Traveller& out);
  Ref<ObjectHandle> borrow(const Traveller& from, std::shared_ptr<Lender> lender);
  void put_back(ObjectSpace space);  // into the reserve
  // What was sent there and has not arrived will not.
  void expire(std::uint64_t channel);

  // The node of the store this process is attached to, or none.
  NodeId node() const { return {node_.load(std::memory_order_relaxed)}; }
  struct Capacity {
    std::uint64_t memory = 0, disk = 0;
  };
  Capacity capacity() const;  // Of that store, in bytes.
  void want();                // attaches in the background
  Result<void> attach();      // waits until it is attached; not on the control thread
  std::size_t held() const;   // objects; for tests

 private:
  friend class ObjectHandle;
  friend class ObjectSpace;
  friend struct ObjectSession;
  class Told;
  struct Op {
    enum What : std::uint8_t { created, watched, drop, sent, claim, expire, discard } what;
    ObjectId id;
    Transit transit;
    std::uint32_t slot = 0;
    std::uint64_t size = 0;
  };
  ObjectClient() = default;
  static ObjectClient*& only();
  static std::uint64_t reserve_size(std::uint64_t size);  // of the blank for an object of that size
  std::shared_ptr<ObjectSession> session() const;
  void push(ObjectSession& session, Op op);
  void retire(ObjectHandle& object);
  void seal(ObjectHandle& unsealed, std::shared_ptr<const void> keep = nullptr);
  void refill(const std::shared_ptr<ObjectSession>& session, std::uint64_t size, std::uint32_t count);
  std::optional<ObjectBytes> pin(ObjectHandle& object);
  ObjectBytes pinned(ObjectHandle& object);
  void unpin(ObjectHandle& object);
  // On the control thread:
  void begin_attach();
  void attached(std::shared_ptr<ObjectSession> session);
  void attach_failed(const Error& why);
  void ended(const std::shared_ptr<ObjectSession>& session);
  void flush(ObjectSession& session);
  void lost(ObjectSession& session, const ObjectId& id, const Error& why);
  void gone(ObjectSession& session, const std::vector<ObjectId>& ids);
  void give_back(ObjectSession& session, bool wanted = false);  // wanted: the store asked
  kj::Promise<void> watch_idle(std::weak_ptr<ObjectSession> session);
  void ask_for_space(std::shared_ptr<ObjectSession> session, std::uint64_t ticket, std::uint64_t size,
                     std::int64_t patience_ms, Answer<std::shared_ptr<ObjectSpace>> answer);
  void ask_for_bytes(std::uint64_t ticket, Ref<ObjectHandle> object, std::int64_t patience_ms,
                     Answer<ObjectBytes> answer);
  void when_attached(std::function<void(Result<std::shared_ptr<ObjectSession>>)> then);
  // `otherwise` runs when the program has left the cluster before the work's turn came.
  bool post(std::function<void()> work, std::function<void()> otherwise = nullptr);
  // The store answers in time; its agent may hang, or be stopped.
  template <class T>
  Answer<T> in_time(Answer<T> answer, std::int64_t patience_ms);

  std::atomic<std::uint64_t> node_{0}, channels_{0}, tickets_{0}, transits_{0};
  std::atomic<bool> wanted_{false};
  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  ControlLoop* loop_ = nullptr;
  std::shared_ptr<ObjectSession> session_;
  std::shared_ptr<const Error> trouble_;  // of the last attempt to attach
  struct Known {
    ObjectHandle* handle = nullptr;
    std::uint32_t fingerprint = 0;
  };
  std::unordered_map<ObjectId, Known> objects_;
  // The control thread's.
  Outside outside_;
  bool attaching_ = false;
  std::vector<std::function<void(Result<std::shared_ptr<ObjectSession>>)>> waiting_;
};

}  // namespace troupe
