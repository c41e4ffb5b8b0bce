// The reservations of one round. Internal to gcs/queue.
//
// A blocked gang gets one unless it may use a node that is reserved already. Queues that are bound to
// separate nodes therefore each have their own, and no node is in two of them.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "gcs/queue/reservation.h"

namespace troupe::gcs::queue {

class Reservations {
 public:
  struct Entry {
    GangId gang;
    std::optional<Reservation> plan;  // The caller of add() sets it before any other call.
  };

  explicit Reservations(Capacity& free) : free_(free) {}  // It must outlive this object.

  bool competes(const Shape& shape) const;  // Returns whether the shape may use a reserved node.
  bool may_add(const Shape& shape) const;
  Entry& add(GangId gang) { return entries_.emplace_back(Entry{gang, {}}); }
  void remove_last() { entries_.pop_back(); }
  const std::deque<Entry>& all() const { return entries_; }
  bool wants(NodeId node) const;

  // Returns the last reservation to start of those that a gang which ends at `ends` could delay, or null.
  const Entry* last_outlasted(const Shape& shape, Time ends) const;
  // Returns what that gang may take. It is valid until the next call.
  Capacity& capacity_for(const Shape& shape, Time ends);
  // Call these after that gang has taken the nodes' resources, or after any other change on a node.
  void took(const Shape& shape, const std::vector<NodeId>& nodes, Time ends);
  void refresh(NodeId node);

 private:
  Capacity& free_;
  std::deque<Entry> entries_;
  std::optional<Capacity> combined_;
};

inline bool outlasts(Time ends, Time reserved_at) { return ends == kNever || ends > reserved_at; }

}  // namespace troupe::gcs::queue
