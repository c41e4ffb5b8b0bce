// The recent exits and restarts of jobs, actors and nodes. Failures are kept separately, so that routine
// events do not evict them. A burst of similar events is coalesced into one.
//
// Pure. An event in JSON has the fields of ClusterEvent, and "format": 1.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "gcs/observer/visibility.h"

namespace troupe::gcs {

struct ClusterEvent {
  std::int64_t time = 0;  // Unix milliseconds
  std::string kind;       // job, actor, node, head
  std::string who, what;  // "actor 3.1 (Trainer)", "restarts"
  bool failed = false;
  std::vector<std::string> causes;  // Each is caused by the next.
  std::string node;
  std::uint64_t job = 0;
  std::string user, command;
  std::uint64_t others = 0;  // The coalesced events of the same job in the same second.
  std::string owner = {};    // The JSON omits it if it is empty.
};

// Mirrors wire::Search.
struct Query {
  std::string words, state, node, sort;
  std::uint64_t job = 0;
  std::int64_t since = 0;
  std::size_t skip = 0, limit = 0;
};

class EventLog {
 public:
  static constexpr std::size_t kKept = 5000, kEachSecond = 100;  // Each applies to both kinds separately.

  explicit EventLog(std::size_t limit = kKept) : limit_(limit) {}
  std::size_t limit() const { return limit_; }

  // Returns false if the event was coalesced with another of this second, and must not be added.
  bool admit(std::uint64_t job, bool failed);
  std::string add(const ClusterEvent& event);  // Returns its line, or "" if end_second() will.
  std::vector<std::string> end_second();       // Returns the lines of coalesced events.
  void restore(const std::string& line);       // Skips an unreadable line.

  // Returns {"total": 12, "rows": […]}, with the newest first. The only state filter is "failed".
  std::string find(const Query& wanted, const Visibility& visibility = {}) const;
  std::vector<std::string> lines() const;

 private:
  struct Entry {
    std::uint64_t number, job;
    std::int64_t time;
    bool failed;
    std::string node, line;
    std::string owner;
  };
  std::string keep(const ClusterEvent& event);
  std::vector<const Entry*> in_order() const;

  std::size_t limit_;
  std::deque<Entry> kept_[2];  // Indexed by `failed`.
  std::size_t this_second_[2] = {};
  std::map<std::pair<std::uint64_t, bool>, ClusterEvent> floods_;
  std::uint64_t number_ = 0;
};

}  // namespace troupe::gcs
