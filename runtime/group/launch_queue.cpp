#include "runtime/group/launch_queue.h"

#include <algorithm>

namespace troupe {

LaunchQueue& LaunchQueue::of(int device) {
  static std::mutex mutex;
  static auto* queues = new std::map<int, LaunchQueue>;
  std::lock_guard lock(mutex);
  return (*queues)[device];
}

LaunchQueue::Ticket LaunchQueue::take_ticket(const void* communicator) {
  Ticket ticket;
  std::lock_guard lock(mutex_);
  tickets_.emplace(++last_number_, communicator);
  ticket.place_.reset(new Ticket::Place{*this, last_number_, communicator});
  return ticket;
}

bool LaunchQueue::has_tickets_of_others(const void* communicator) const {
  std::lock_guard lock(mutex_);
  return std::any_of(tickets_.begin(), tickets_.end(),
                     [&](const auto& ticket) { return ticket.second != communicator; });
}

bool LaunchQueue::is_next(std::uint64_t number) const {
  auto own = tickets_.find(number);
  return std::all_of(tickets_.begin(), own, [&](const auto& ticket) { return ticket.second == own->second; });
}

bool LaunchQueue::Ticket::wait_for(std::chrono::nanoseconds timeout) const {
  if (!place_) return true;
  LaunchQueue& queue = place_->queue;
  std::unique_lock lock(queue.mutex_);
  auto is_next = [&] { return queue.is_next(place_->number); };
  return timeout.count() == 0 ? is_next() : queue.changed_.wait_for(lock, timeout, is_next);
}

void LaunchQueue::Ticket::record_launch(const Operation& operation, const StreamFence& finished) {
  if (!place_) return;
  LaunchQueue& queue = place_->queue;
  std::lock_guard lock(queue.mutex_);
  queue.tickets_.erase(place_->number);
  queue.launches_.emplace(place_->number,
                          Launch{place_->communicator, operation.in, operation.out, finished});
  queue.changed_.notify_all();
}

StreamFence LaunchQueue::Ticket::conflicting_work(const Operation& operation) const {
  StreamFence work;
  if (!place_) return work;
  auto overlap = [](const Tensor& a, const Tensor& b) { return a.defined() && b.defined() && a.overlaps(b); };
  std::lock_guard lock(place_->queue.mutex_);
  for (const auto& [number, other] : place_->queue.launches_) {
    if (other.communicator == place_->communicator) continue;
    if (overlap(other.out, operation.in) || overlap(other.out, operation.out) ||
        overlap(other.in, operation.out))
      work.add(other.finished);
  }
  return work;
}

void LaunchQueue::Ticket::GiveUp::operator()(Place* place) const {
  std::unique_ptr<Place> owned(place);
  decltype(launches_)::node_type launch;  // Its fence is destroyed without the lock.
  std::lock_guard lock(place->queue.mutex_);
  launch = place->queue.launches_.extract(place->number);
  place->queue.tickets_.erase(place->number);
  place->queue.changed_.notify_all();
}

}  // namespace troupe
