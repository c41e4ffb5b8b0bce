// The Replica actors of one deployment in one gateway. During an update, the actor of a replica that ends is
// kept for the next replica, so that other work cannot take its resources.
//
// Owner: the gateway and its replicas. Thread: any, but a Reservation is used by one at a time. Errors:
// Infeasible if no node could ever hold a replica, and Failure.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "actors/serve/deployment/messages.h"
#include "actors/serve/replica/replica.h"
#include "troupe/handle.h"
#include "troupe/options.h"

namespace troupe::serve {

struct ReplicaNeeds {
  double cpus = 0;
  double gpus = 0;
  double memory = 0;
  std::string node;

  static ReplicaNeeds of(const Deployment& deployment);
  Resources resources() const;
  std::string describe() const;  // "cpus: 1, gpus: 0.5"
  bool operator==(const ReplicaNeeds&) const = default;
};

// One actor, which is killed with this object.
class Reservation {
 public:
  using Clock = std::chrono::steady_clock;

  explicit Reservation(const ReplicaNeeds& needs);
  ~Reservation();
  Reservation(const Reservation&) = delete;
  Reservation& operator=(const Reservation&) = delete;

  // Returns whether the actor runs. location() is valid afterward.
  bool wait_until_placed(std::chrono::milliseconds limit);
  const ReplicaNeeds& needs() const { return needs_; }
  const Handle<Replica>& actor() const { return actor_; }
  const ReplicaLocation& location() const { return location_; }
  bool has_ended() const { return end_.ready(); }

  struct Eviction {
    Clock::time_point noticed;
    std::chrono::milliseconds left;
  };
  std::optional<Eviction> eviction();

 private:
  ReplicaNeeds needs_;
  Handle<Replica> actor_;
  Future<Error> end_;
  Future<ReplicaLocation> placed_;
  Future<std::int64_t> notice_;
  ReplicaLocation location_;
  std::optional<Eviction> eviction_;
};

class SpareReservations {
 public:
  // Starts or stops keeping them. Stopping releases all that are kept.
  void set_keeping(bool keeps);
  // Keeps the reservation if it is usable and an update is in progress, and releases it otherwise.
  void put(std::unique_ptr<Reservation> reservation);
  std::unique_ptr<Reservation> take(const ReplicaNeeds& needs);  // Returns null if none matches.
  std::size_t count(const ReplicaNeeds& needs) const;
  void release_others(const ReplicaNeeds& needs);
  bool is_keeping() const;
  std::uint64_t received() const;  // The number of calls of put().

 private:
  mutable std::mutex mutex_;
  std::vector<std::unique_ptr<Reservation>> spare_;
  bool keeps_ = false;
  std::uint64_t received_ = 0;
};

}  // namespace troupe::serve
