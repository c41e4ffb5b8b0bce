// Limits the calls of an actor by group of methods. A call waits here, in the order of its group, until the
// group has a free slot, and only then enters the mailbox.
//
// The actor's cell owns it, and it owns the waiting calls. It requires the lock of the cell's lane.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "runtime/call/class_table.h"

namespace troupe {

class ConcurrencyGroups {
 public:
  explicit ConcurrencyGroups(const ClassTable& table) : table_(table), groups_(table.group_limits.size()) {}

  // Gives the call a slot and returns true, or keeps the call waiting.
  bool admit(Invocation& call);
  // Gives a slot to a stream that resumes, even if its group is full.
  void occupy(Invocation& call);
  // Frees the call's slot, if it has one. Returns the waiting call that has taken the slot, or null.
  Invocation* release(Invocation& call);

  bool remove(Invocation& call);  // Returns false if the call was not waiting here.
  Invocation* find(const std::function<bool(const Invocation*)>& matches) const;
  std::vector<Invocation*> take_all();

  // If calls of ungrouped methods are waiting, returns a number that changes whenever one is admitted.
  std::optional<std::uint32_t> backlog_position() const;

 private:
  struct Slots {
    int used = 0;
    std::uint32_t admitted = 0;
    std::deque<Invocation*> waiting;
  };
  std::size_t index_of(const Invocation& call) const;
  bool has_free_slot(std::size_t index) const { return groups_[index].used < table_.group_limits[index]; }

  const ClassTable& table_;
  std::vector<Slots> groups_;
};

}  // namespace troupe
