// The durable timers of an actor. They are a part of its state: journaled calls change them, and snapshots
// contain them. A timer gets a new ID whenever it is set or has fired, so an ID stands for one tick.
//
// Pure. Owner: DurableActor. Thread: the actor's lane.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "runtime/durable/image.h"

namespace troupe {

struct DurableTimer {
  std::string key, name;             // The key is empty unless the actor is keyed.
  std::int64_t due = 0, period = 0;  // In nanoseconds since 1970. With a period of 0, it fires once.
  std::uint16_t method = 0;
  Bytes args;
};

class TimerTable {
 public:
  void set(DurableTimer timer);  // It replaces the timer with the same key and name.
  // The ID comes from the name, so a constructor with other timers does not shift the IDs in a journal.
  void set_initial(DurableTimer timer);
  bool cancel(const std::string& key, const std::string& name);
  void cancel_all(const std::string& key);
  void fired(std::uint64_t id, std::int64_t now);  // Missed ticks are skipped. An unknown ID is ignored.

  bool empty() const { return by_id_.empty(); }
  std::uint64_t last_id() const { return last_id_; }
  const DurableTimer* find(std::uint64_t id) const;
  std::optional<std::uint64_t> earliest() const;
  // Erases the timers for which `keep` returns false. It may change a timer's method and arguments.
  template <class Keep>
  void revise(Keep keep) {
    for (auto at = by_id_.begin(); at != by_id_.end();) {
      auto current = at++;
      if (!keep(current->second)) erase(current->first);
    }
  }

  void save(ImageWriter& to) const;
  bool load(ImageReader& from);  // Returns false for inconsistent bytes.

 private:
  static constexpr std::uint64_t kInitialId = std::uint64_t{1} << 62U;

  void insert(std::uint64_t id, DurableTimer timer);
  void erase(std::uint64_t id);

  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, DurableTimer> by_id_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> by_name_;
  std::set<std::pair<std::int64_t, std::uint64_t>> by_due_;
};

}  // namespace troupe
