#include "actors/serve/rollout/rollout.h"

#include <fmt/core.h>

#include <algorithm>
#include <thread>

#include "actors/serve/model/lost_replicas.h"
#include "actors/serve/replica/place_replicas.h"
#include "actors/serve/rollout/warmup.h"
#include "troupe/errors.h"
#include "troupe/nodes.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kPollInterval = 10ms;
// A reservation that no node can ever hold fails within this time, before any old replica is stopped.
constexpr auto kInfeasibleWait = 200ms;
// A reservation that should fit is placed within this time, unless other work has taken the resources.
constexpr auto kPlacementWait = 10s;
constexpr auto kRestoreWait = 5s;

bool may_run_on(const ReplicaNeeds& needs, const NodeDescription& node) {
  return needs.node.empty() || needs.node == node.name;
}

}  // namespace

Rollout::Rollout(Deployment deployment, Served previous, std::shared_ptr<SpareReservations> spare,
                 std::stop_token unwanted, Callbacks callbacks)
    : deployment_(std::move(deployment)),
      needs_(ReplicaNeeds::of(deployment_)),
      previous_(std::move(previous)),
      spare_(std::move(spare)),
      unwanted_(std::move(unwanted)),
      callbacks_(std::move(callbacks)) {
  std::vector<std::shared_ptr<Host>> staying;
  for (const auto* shares : {&deployment_.versions, &deployment_.shadows})
    for (const VersionShare& share : *shares) staying.push_back(reusable_host(share));
  // Shadows give up their replicas first, because no client waits for them.
  for (const auto* versions : {&previous_.shadows, &previous_.versions}) {
    for (const Served::Version& version : *versions) {
      bool is_known = std::ranges::find(donors_, version.host, &Donor::host) != donors_.end();
      bool stays = std::ranges::find(staying, version.host) != staying.end();
      if (version.host->deployment().is_placed() && !stays && !is_known)
        donors_.push_back({version.host, {}});
    }
  }
  spare_->set_keeping(true);
}

Rollout::~Rollout() {
  if (!is_committed_) restore();
  spare_->set_keeping(false);
}

void Rollout::throw_if_unwanted() const {
  if (unwanted_.stop_requested()) throw_failure(Error(ErrorKind::cancelled, "the update was superseded"));
}

// A version that is already served with the same settings keeps its replicas.
std::shared_ptr<Host> Rollout::reusable_host(const VersionShare& share) const {
  for (const auto* versions : {&previous_.versions, &previous_.shadows}) {
    for (const Served::Version& version : *versions) {
      const Host& host = *version.host;
      if (host.version().record == share.record && host.deployment().is_served_like(deployment_) &&
          (share.file.empty() || share.file == host.options().choice.file))
        return version.host;
    }
  }
  return nullptr;
}

std::shared_ptr<Host> Rollout::load(const VersionShare& share) {
  if (auto host = reusable_host(share)) return host;
  auto host = load_despite_losses([&] {
    if (deployment_.is_placed()) reserve(1, Urgency::required);
    callbacks_.report(fmt::format("loading version {}", share.number));
    return loaded_.emplace_back(std::make_shared<Host>(share, deployment_, spare_, unwanted_));
  });
  callbacks_.report(fmt::format("testing version {}", share.number));
  add_warning(warm_up(*host));
  return host;
}

void Rollout::add_warning(const std::string& warning) {
  if (!warning.empty()) warning_ += (warning_.empty() ? "" : "; ") + warning;
}

const Served& Rollout::run() {
  for (const VersionShare& share : deployment_.versions) {
    auto host = load(share);
    if (!previous_.answers_with(*host)) add_warning(replay(*host, previous_, deployment_.replay));
    next_.versions.push_back({std::move(host), share.number, share.percent});
  }
  for (const VersionShare& share : deployment_.shadows)
    next_.shadows.push_back({load(share), share.number, share.percent});
  is_tested_ = true;
  // An autoscaled version starts with the replicas that the current load has required.
  std::uint32_t replicas = deployment_.replicas;
  if (deployment_.scaling.max > 0 && previous_.versions.size() == 1 && next_.versions.size() == 1)
    replicas = std::max(replicas, previous_.versions[0].host->wanted_replicas());
  for (const auto& host : loaded_) {
    host->limit_replicas(1);
    host->scale(replicas, deployment_.scaling);
  }
  for (const auto& host : loaded_) grow(*host);
  return next_;
}

void Rollout::commit() {
  is_committed_ = true;
  for (const auto* versions : {&next_.versions, &next_.shadows}) {
    for (const Served::Version& version : *versions) {
      version.host->limit_replicas(std::nullopt);
      // Until now, a failure would have left all the traffic with the versions that stay.
      if (std::ranges::find(loaded_, version.host) == loaded_.end())
        version.host->scale(deployment_.replicas, deployment_.scaling);
    }
  }
  for (Donor& donor : donors_)
    if (donor.cap == 0U) donor.host->set_rerouting(true);
}

// If the cluster cannot hold all replicas, the others start when resources become free.
void Rollout::grow(Host& host) {
  const std::uint32_t wanted = host.wanted_replicas();
  for (std::uint32_t count = 1; count < wanted;) {
    std::uint32_t more = deployment_.is_placed() ? 0 : wanted - count;
    while (count + more < wanted && reserve(more + 1, more == 0 ? Urgency::may_replace : Urgency::if_free))
      ++more;
    if (more == 0) return;
    count += more;
    callbacks_.report(
        fmt::format("loading replica {} of {} of version {}", count, wanted, host.version().number));
    wait_for_replicas(host, count);
  }
}

// The limits of the load and of the warm-up bound this wait.
void Rollout::wait_for_replicas(Host& host, std::uint32_t count) {
  host.limit_replicas(count);
  const WorkerPool* pool = host.pool();
  for (; pool != nullptr && pool->is_growing(); std::this_thread::sleep_for(kPollInterval))
    throw_if_unwanted();
  host.limit_replicas(count);  // It makes the new replicas take requests.
  // Fewer replicas than before would overload the version. A first deployment is useful with any number.
  if (pool != nullptr && !pool->failure().empty() && !previous_.versions.empty()) {
    throw_failure(Error(ErrorKind::unavailable, fmt::format("a further replica of {} failed to load: {}",
                                                            host.version().name(), pool->failure())));
  }
}

bool Rollout::has_free_resources() const {
  return std::ranges::any_of(schedulable_nodes(), [&](const NodeDescription& node) {
    return may_run_on(needs_, node) && node.free.covers(needs_.resources());
  });
}

// Returns null if the old replicas cannot free enough resources for a new replica.
Rollout::Donor* Rollout::useful_donor() {
  for (Donor& donor : donors_)
    if (ReplicaNeeds::of(donor.host->deployment()) == needs_ && donor.host->replicas() > 0) return &donor;
  if (donors_.empty()) return nullptr;
  for (NodeDescription& node : schedulable_nodes()) {
    Donor* found = nullptr;
    for (Donor& donor : donors_) {
      for (const std::string& name : donor.host->pool()->nodes()) {
        if (name != node.name || donor.cap == 0U) continue;
        node.free.add(ReplicaNeeds::of(donor.host->deployment()).resources());
        if (found == nullptr) found = &donor;
      }
    }
    if (found != nullptr && may_run_on(needs_, node) && node.free.covers(needs_.resources())) return found;
  }
  return nullptr;
}

// Waits until the replica has finished its request and has unloaded its model.
void Rollout::take_replica(Donor& donor) {
  callbacks_.report(
      fmt::format("stopping a replica of version {} to free its resources, after its requests have finished",
                  donor.host->version().number));
  if (is_tested_) publish_both();
  std::uint64_t received = spare_->received();
  donor.cap = std::max<std::uint32_t>(donor.host->replicas(), 1) - 1;
  donor.host->limit_replicas(donor.cap);
  if (is_published_ && donor.cap == 0U) donor.host->set_rerouting(true);
  auto timeout = std::chrono::milliseconds(deployment_.load_timeout_ms);
  if (donor.host->dispatcher() != nullptr) timeout += donor.host->options().limits.drain;
  for (auto end = Host::Clock::now() + timeout; spare_->received() == received;) {
    throw_if_unwanted();
    if (Host::Clock::now() > end) throw_failure(no_capacity(needs_, timeout));
    std::this_thread::sleep_for(kPollInterval);
    donor.host->limit_replicas(donor.cap);
  }
}

void Rollout::publish_both() {
  if (std::exchange(is_published_, true)) return;
  Served both = next_;
  for (const Served::Version& version : previous_.versions)
    if (std::ranges::find(donors_, version.host, &Donor::host) != donors_.end())
      both.leaving.push_back(version);
  callbacks_.publish(both);
  for (Donor& donor : donors_)
    if (donor.cap == 0U) donor.host->set_rerouting(true);
}

// Returns whether there are `count` spare reservations afterward.
bool Rollout::reserve(std::size_t count, Urgency urgency) {
  if (spare_->count(needs_) >= count) return true;
  bool should_fit = has_free_resources();
  if (!should_fit && urgency == Urgency::if_free) return false;
  auto reservation = std::make_unique<Reservation>(needs_);
  auto timeout = std::chrono::milliseconds(deployment_.load_timeout_ms);
  auto end = Host::Clock::now() + timeout;
  auto give_way_at = Host::Clock::now() + (should_fit ? kPlacementWait : kInfeasibleWait);
  while (spare_->count(needs_) < count) {
    throw_if_unwanted();
    spare_->release_others(needs_);
    if (reservation->wait_until_placed(kPollInterval)) {
      spare_->put(std::move(reservation));
      break;
    }
    if (Host::Clock::now() > end) throw_failure(no_capacity(needs_, timeout));
    if (Host::Clock::now() < give_way_at) continue;
    if (urgency == Urgency::if_free) return false;
    if (Donor* donor = useful_donor()) {
      bool may_fit_then = frees_enough(*donor);
      take_replica(*donor);
      give_way_at = Host::Clock::now() + (may_fit_then ? kPlacementWait : kInfeasibleWait);
    } else if (urgency == Urgency::required) {
      callbacks_.report(fmt::format("waiting for free resources ({})", needs_.describe()));
      give_way_at = Host::Clock::now() + 1s;
    } else {
      return false;
    }
  }
  return true;
}

// Returns whether one replica of the donor and the free resources of its node can hold a new replica.
bool Rollout::frees_enough(const Donor& donor) const {
  std::vector<std::string> used = donor.host->pool()->nodes();
  return std::ranges::any_of(schedulable_nodes(), [&](NodeDescription node) {
    node.free.add(ReplicaNeeds::of(donor.host->deployment()).resources());
    return std::ranges::find(used, node.name) != used.end() && node.free.covers(needs_.resources());
  });
}

void Rollout::restore() {
  for (Donor& donor : donors_) donor.host->set_rerouting(false);
  if (is_published_) callbacks_.publish(previous_);
  for (const auto& host : loaded_) {
    host->limit_replicas(0);
    host->set_rerouting(true);
  }
  next_ = {};
  loaded_.clear();
  for (Donor& donor : donors_) {
    if (!donor.cap) continue;
    ReplicaNeeds needs = ReplicaNeeds::of(donor.host->deployment());
    donor.host->limit_replicas(std::nullopt);
    // The new replicas end, and the pool takes their reservations, on other threads.
    auto end = Host::Clock::now() + kRestoreWait;
    do {
      spare_->release_others(needs);
      std::this_thread::sleep_for(kPollInterval);
    } while ((is_published_ || spare_->count(needs) > 0) && donor.host->pool()->is_growing() &&
             Host::Clock::now() < end);
  }
}

}  // namespace troupe::serve
