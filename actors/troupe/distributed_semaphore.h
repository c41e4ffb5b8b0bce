// A counting semaphore that drivers, actors and tasks share. <troupe/troupe.h> does not include it.
//
//   auto connections = troupe::DistributedSemaphore::create(4);
//   auto permit = connections.acquire();  // It is released at the end of the scope.
//
// An actor counts the permits, and needs no registration. Its lifetime follows the ActorOptions. When it has
// exited, all operations throw ActorDied.
//
// The object is a handle: copyable, thread-safe, and usable as an argument or a result.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "troupe/handle.h"

namespace troupe {

namespace detail {
class SemaphoreActor;
}

class DistributedSemaphore {
 public:
  // Holds permits until it is destroyed, or until its process dies or loses its connection to the semaphore.
  // It is move-only, and cannot be sent to another process.
  class [[nodiscard]] Permit {
   public:
    Permit();
    Permit(Permit&& other) noexcept;
    Permit& operator=(Permit&& other) noexcept;
    ~Permit();

    void release();  // Does not wait. Later operations of this thread see the released permits.
    // Returns false after release(), and when this process has learned that the permits were revoked.
    bool is_held() const;

   private:
    friend class DistributedSemaphore;
    class Lease;
    std::unique_ptr<Lease> lease_;
  };

  DistributedSemaphore() = default;  // Refers to no semaphore; only assignment is allowed.

  // With get_or_create(), an existing semaphore keeps its number of permits. Throws InvalidArgument for 0
  // permits, and if the options allow restarts.
  static DistributedSemaphore create(std::size_t permits, const ActorOptions& options = {});
  // Finds a semaphore by the name in its options. Throws NotFound.
  static DistributedSemaphore find(const std::string& name);

  // Waits for `count` permits. Requests are served in the order of their arrival. Throws InvalidArgument if
  // `count` is 0 or exceeds the semaphore's permits.
  Permit acquire(std::size_t count = 1) const;
  Future<Permit> acquire_async(std::size_t count = 1) const;
  // Returns nothing if the permits are not available within the timeout.
  std::optional<Permit> try_acquire(std::chrono::nanoseconds timeout = {}, std::size_t count = 1) const;

  std::size_t available() const;
  // Terminates the semaphore's actor. Waiting operations throw ActorDied.
  Future<void> kill() const { return actor_.kill(); }

  static std::string structure() { return "semaphore"; }
  template <class Archive>
  void serialize(Archive& archive) {
    archive(actor_);
  }

 private:
  explicit DistributedSemaphore(Handle<detail::SemaphoreActor> actor) : actor_(std::move(actor)) {}
  Future<Permit> request(std::size_t count, std::optional<std::chrono::nanoseconds> timeout) const;

  Handle<detail::SemaphoreActor> actor_;
};

}  // namespace troupe
