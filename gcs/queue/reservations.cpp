#include "gcs/queue/reservations.h"

#include <algorithm>

namespace troupe::gcs::queue {
namespace {

constexpr std::size_t kMaxReservations = 16;

}  // namespace

bool Reservations::competes(const Shape& shape) const {
  return std::ranges::any_of(entries_, [&](const Entry& entry) { return entry.plan->has_node_for(shape); });
}

bool Reservations::may_add(const Shape& shape) const {
  return entries_.size() < kMaxReservations && !competes(shape);
}

bool Reservations::wants(NodeId node) const {
  return std::ranges::any_of(entries_, [&](const Entry& entry) { return entry.plan->wants(node); });
}

const Reservations::Entry* Reservations::last_outlasted(const Shape& shape, Time ends) const {
  const Entry* last = nullptr;
  for (const Entry& entry : entries_) {
    if (!outlasts(ends, entry.plan->at()) || !entry.plan->has_node_for(shape)) continue;
    if (last == nullptr || entry.plan->at() > last->plan->at()) last = &entry;
  }
  return last;
}

Capacity& Reservations::capacity_for(const Shape& shape, Time ends) {
  Capacity* capacity = &free_;
  combined_.reset();
  for (Entry& entry : entries_) {
    Reservation& plan = *entry.plan;
    if (!outlasts(ends, plan.at()) || !plan.has_node_for(shape)) continue;
    if (capacity == &free_) {
      capacity = &plan.beyond();
      continue;
    }
    if (!combined_) capacity = &combined_.emplace(*capacity);
    for (const Host& host : plan.beyond().hosts())
      if (plan.wants(host.id)) capacity->show(host.id, *host.slots);
  }
  return *capacity;
}

void Reservations::took(const Shape& shape, const std::vector<NodeId>& nodes, Time ends) {
  for (Entry& entry : entries_) entry.plan->took(shape, nodes, outlasts(ends, entry.plan->at()));
}

void Reservations::refresh(NodeId node) {
  for (Entry& entry : entries_) entry.plan->refresh(node);
}

}  // namespace troupe::gcs::queue
