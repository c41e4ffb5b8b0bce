// Ends and restarts of jobs, actors and nodes: the last failures, and apart from them the last others, so
// that a busy night does not push out what went wrong. Of a flood of equal ones one stands for all.
//
// Pure. An event in JSON has the fields of Happening, and "format": 1.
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
  std::string kind;       // job, actor, node
  std::string who, what;  // "actor 3.1 (Trainer)", "restarts"
  bool failed = false;
  std::vector<std::string> causes;  // each because of the next
  std::string node;
  std::uint64_t job = 0;
  std::string user, command;
  std::uint64_t others = 0;  // of the same job in the same second, which have no line
  std::string owner = {};    // The JSON omits it if it is empty.
};

// As wire::Search.
struct Query {
  std::string words, state, node, sort;
  std::uint64_t job = 0;
  std::int64_t since = 0;
  std::size_t skip = 0, limit = 0;
};

class EventLog {
 public:
  static constexpr std::size_t kKept = 5000, kEachSecond = 100;  // of both kinds each

  // False: it was counted with another one of this second, and is not to be added.
  bool has_room(std::uint64_t job, bool failed);
  std::string add(const ClusterEvent& event);  // its line; empty: that comes at the second's end
  std::vector<std::string> end_second();       // the lines of those that stand for others
  void restore(const std::string& line);       // one that cannot be read is passed over

  // {"total": 12, "rows": […]}, the newest first. States: "failed".
  std::string find(const Query& wanted, const Visibility& visibility = {}) const;
  std::vector<std::string> lines() const;  // all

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

  std::deque<Entry> kept_[2];  // by `failed`
  std::size_t this_second_[2] = {};
  std::map<std::pair<std::uint64_t, bool>, ClusterEvent> floods_;
  std::uint64_t number_ = 0;
};

}  // namespace troupe::gcs
