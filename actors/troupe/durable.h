// Durable: how an actor's state survives the end of its process.
//
//   class Account {
//    public:
//     void deposit(int amount) { balance_ += amount; }
//     int balance() const { return balance_; }
//     void save(troupe::Writer& to) const { troupe::encode(to, balance_); }
//     void load(troupe::Reader& from) { troupe::decode(from, balance_); }
//     …
//   };
//   auto account = troupe::spawn<Account>(troupe::ActorOptions().durable(troupe::Durable()));
//
// Calls are journalled, and answered when the journal is on the disk. When the actor is made again, the last
// snapshot is loaded and the calls since then run again in their order, with the same results. See
// docs/concepts/durable.md.
//
// Limits: methods that are not const must depend only on their arguments, the object's state, context().now()
// and context().random(); methods that return futures, tasks or streams, and concurrent classes, do not
// compile.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <string>

#include "core/cluster/durability.h"
#include "core/codec/archive.h"
#include "troupe/detail/library_abi.h"

namespace troupe {

template <class T>
concept Savable = requires(const T& saved, T& loaded, Writer& to, Reader& from) {
  { saved.save(to) } -> std::same_as<void>;
  { loaded.load(from) } -> std::same_as<void>;
};

// Where the journal lies.
class JournalLocation {
 public:
  // Files of the node agent: survives the worker; the actor is made again on the same node. It is faster
  // than the store, but the state is lost with the node's disk.
  static JournalLocation node() { return JournalLocation(Durability::Place::node); }
  // A folder that all nodes see, such as one on NFS: survives the loss of a node.
  static JournalLocation shared(std::string folder) {
    JournalLocation place(Durability::Place::shared);
    place.path_ = std::move(folder);
    return place;
  }
  // The head's Redis: survives the loss of a node. The default for a new actor.
  static JournalLocation store() { return JournalLocation(Durability::Place::store); }

 private:
  friend class Durable;
  explicit JournalLocation(Durability::Place place) : place_(place) {}
  Durability::Place place_;
  std::string path_;
};

class Durable {
 public:
  Durable& journal(JournalLocation place) {
    plan_.place = place.place_;
    plan_.path = std::move(place.path_);
    plan_.is_place_default = false;
    return *this;
  }
  // A snapshot after so many journalled calls. Default: not by count.
  Durable& snapshot_every(std::uint64_t calls) { return plan_.snapshot_calls = calls, *this; }
  // A snapshot with the first call that ends so long after the last one. Default: after a minute, or
  // less often if save() would take more than 1% of the time.
  Durable& snapshot_every(std::chrono::milliseconds time) {
    return plan_.snapshot_ms = static_cast<std::uint64_t>(time.count() > 0 ? time.count() : 0), *this;
  }
  // A snapshot when the journal has grown to so many bytes; 0: not by size. Default: 64 MiB. A journal in
  // the store also gets one when it exceeds both 4 MiB and the last snapshot.
  Durable& snapshot_above(std::uint64_t bytes) { return plan_.snapshot_bytes = bytes, *this; }
  // Calls fail with Overloaded when the journal is longer, because no snapshot could be written. Default: 1
  // GiB.
  Durable& journal_limit(std::uint64_t bytes) { return plan_.journal_limit = bytes, *this; }

  // Makes it a service with one actor for each key, which find(name, key) reaches. The keys are spread over
  // this many partitions, each with a journal and a thread of its own. The number cannot change later.
  // Throws InvalidArgument unless it is from 1 to 1024.
  Durable& by_key(int partitions = 8);
  // A key that has had no call for this long, or up to twice that, is saved and destroyed until its next
  // call. Default: 1 min. Throws InvalidArgument unless the time is positive.
  Durable& unload_after(std::chrono::milliseconds idle_time);

  const Durability& plan() const { return plan_; }
  const KeyPartitioning& partitioning() const { return partitioning_; }

 private:
  Durability plan_{.place = Durability::Place::store, .is_place_default = true};
  KeyPartitioning partitioning_;
};

// The options of Handle::take_over(). By default, an upgrade that could change a durable actor's state fails.
class TakeOverOptions {
 public:
  // Lets this build replay the journal's calls, even with other results, if the old build cannot take a
  // snapshot or cannot start. This also recovers an actor whose own replay diverges.
  TakeOverOptions& replay_journal(bool value = true) { return replays_ = value, *this; }
  // Lets this build drop what it does not know, as in a rollback: the fields that its structs lack, in the
  // state, in the constructor's arguments and in undelivered messages, and the end of a snapshot that load()
  // leaves unread.
  TakeOverOptions& discard_unread_state(bool value = true) { return discards_ = value, *this; }
  // Gives the actor the constructor arguments that this program has passed to get_or_create(). By default, it
  // keeps those that it was spawned with.
  TakeOverOptions& replace_arguments(bool value = true) { return replaces_arguments_ = value, *this; }
  // The time for the snapshot and the start of the new build, after which the old build is kept. Default: 5
  // min.
  TakeOverOptions& timeout(std::chrono::milliseconds value) { return timeout_ = value, *this; }

  bool replays_journal() const { return replays_; }
  bool discards_unread_state() const { return discards_; }
  bool replaces_arguments() const { return replaces_arguments_; }
  std::chrono::milliseconds timeout() const { return timeout_; }

 private:
  bool replays_ = false, discards_ = false, replaces_arguments_ = false;
  std::chrono::milliseconds timeout_ = std::chrono::minutes(5);
};

}  // namespace troupe
