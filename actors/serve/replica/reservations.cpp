#include "actors/serve/replica/reservations.h"

#include <fmt/format.h>

#include <algorithm>

#include "troupe/errors.h"
#include "troupe/runtime.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

Handle<Replica> spawn_replica(const ReplicaNeeds& needs) {
  ActorOptions options;
  options.cpus(needs.cpus).gpus(needs.gpus).node(needs.node);
  if (needs.memory > 0) options.memory(needs.memory);
  return spawn<Replica>(options);
}

}  // namespace

ReplicaNeeds ReplicaNeeds::of(const Deployment& deployment) {
  return {deployment.cpus, deployment.gpus, deployment.memory, deployment.node};
}

Resources ReplicaNeeds::resources() const {
  Resources out;
  for (const auto& [name, amount] : {std::pair{"cpu", cpus}, {"gpu", gpus}, {"memory", memory}})
    if (auto set = out.set(name, amount); !set) throw_failure(set.error());
  return out;
}

std::string ReplicaNeeds::describe() const {
  std::vector<std::string> parts;
  if (cpus > 0) parts.push_back(fmt::format("cpus: {}", cpus));
  if (gpus > 0) parts.push_back(fmt::format("gpus: {}", gpus));
  if (memory > 0) parts.push_back("memory: " + text::format_size(memory));
  if (!node.empty()) parts.push_back("node: " + node);
  return fmt::format("{}", fmt::join(parts, ", "));
}

Reservation::Reservation(const ReplicaNeeds& needs)
    : needs_(needs),
      actor_(spawn_replica(needs)),
      end_(actor_.ended()),
      placed_(actor_.call<&Replica::location>()) {}

Reservation::~Reservation() { (void)actor_.kill(); }

bool Reservation::wait_until_placed(std::chrono::milliseconds limit) {
  if (!placed_.valid()) return true;
  if (!placed_.wait_for(limit)) return false;
  location_ = std::exchange(placed_, {}).get();
  notice_ = actor_.call<&Replica::eviction>();
  return true;
}

std::optional<Reservation::Eviction> Reservation::eviction() {
  if (!notice_.valid() || !notice_.ready()) return eviction_;
  try {
    eviction_ = {Clock::now(), std::chrono::milliseconds(std::exchange(notice_, {}).get())};
  } catch (const Failure&) {
    eviction_ = {Clock::now(), {}};  // The actor is gone.
  }
  return eviction_;
}

void SpareReservations::set_keeping(bool keeps) {
  std::lock_guard lock(mutex_);
  keeps_ = keeps;
  if (!keeps) spare_.clear();
}

void SpareReservations::put(std::unique_ptr<Reservation> reservation) {
  std::lock_guard lock(mutex_);
  ++received_;
  if (keeps_ && reservation && !reservation->has_ended() && !reservation->eviction())
    spare_.push_back(std::move(reservation));
}

std::unique_ptr<Reservation> SpareReservations::take(const ReplicaNeeds& needs) {
  std::lock_guard lock(mutex_);
  auto found = std::ranges::find_if(spare_, [&](const auto& one) { return one->needs() == needs; });
  if (found == spare_.end()) return nullptr;
  std::unique_ptr<Reservation> out = std::move(*found);
  spare_.erase(found);
  return out;
}

std::size_t SpareReservations::count(const ReplicaNeeds& needs) const {
  std::lock_guard lock(mutex_);
  return static_cast<std::size_t>(
      std::ranges::count_if(spare_, [&](const auto& one) { return one->needs() == needs; }));
}

void SpareReservations::release_others(const ReplicaNeeds& needs) {
  std::lock_guard lock(mutex_);
  std::erase_if(spare_, [&](const auto& one) { return one->needs() != needs; });
}

bool SpareReservations::is_keeping() const {
  std::lock_guard lock(mutex_);
  return keeps_;
}

std::uint64_t SpareReservations::received() const {
  std::lock_guard lock(mutex_);
  return received_;
}

}  // namespace troupe::serve
