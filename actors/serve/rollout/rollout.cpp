#include "actors/serve/rollout/rollout.h"

#include <fmt/core.h>

#include <algorithm>
#include <future>
#include <thread>

#include "actors/serve/model/lost_replicas.h"
#include "actors/serve/registry/registry.h"
#include "actors/serve/replica/place_replicas.h"
#include "actors/serve/rollout/warmup.h"
#include "actors/support/checked.h"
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
// Clients wait meanwhile, so the background tasks of a paused group get only this long.
constexpr auto kBackgroundWait = 30s;
constexpr auto kRestoreWait = 5s;

bool may_run_on(const ReplicaNeeds& needs, const NodeDescription& node) {
  return needs.node.empty() || needs.node == node.name;
}

bool has_free_resources(const ReplicaNeeds& needs) {
  return std::ranges::any_of(schedulable_nodes(), [&](const NodeDescription& node) {
    return may_run_on(needs, node) && node.free.covers(needs.resources());
  });
}

// Returns whether one replica of the donor and the free resources of its node can hold a new replica.
bool frees_enough(const Host& donor, const ReplicaNeeds& needs) {
  std::vector<std::string> used = donor.pool()->nodes();
  return std::ranges::any_of(schedulable_nodes(), [&](NodeDescription node) {
    node.free.add(ReplicaNeeds::of(donor.deployment()).resources());
    return std::ranges::find(used, node.name) != used.end() && node.free.covers(needs.resources());
  });
}

}  // namespace

Rollout::Rollout(Deployment deployment, Served previous, std::shared_ptr<SpareReservations> spare,
                 std::shared_ptr<CurrentTable> table, std::stop_token unwanted, Callbacks callbacks)
    : deployment_(std::move(deployment)),
      previous_(std::move(previous)),
      spare_(std::move(spare)),
      table_(std::move(table)),
      unwanted_(std::move(unwanted)),
      callbacks_(std::move(callbacks)) {
  std::vector<std::shared_ptr<Host>> staying;
  for (const auto* shares : {&deployment_.versions, &deployment_.shadows})
    for (const VersionShare& share : *shares) staying.push_back(reusable_host(share));
  // Shadows give up their replicas first, because no client waits for them.
  for (const auto* versions : {&previous_.shadows, &previous_.versions}) {
    for (const Served::Version& version : *versions) {
      if (std::ranges::find(staying, version.host) != staying.end()) continue;
      ModelGroup& group = version.host->group();
      for (const ModelGroup::Member& member : group.members()) {
        std::shared_ptr<Host> host = group.share(*member.host);
        if (host->deployment().is_placed() && std::ranges::find(donors_, host, &Donor::host) == donors_.end())
          donors_.push_back({std::move(host), {}});
      }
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
      if (version.host->can_serve(share, deployment_)) return version.host;
    }
  }
  return nullptr;
}

// The classes of an application are known only after a process has imported it.
std::shared_ptr<ModelGroup> Rollout::plan_group(const VersionShare& share) const {
  if (share.format != kTritonFormat)
    return std::make_shared<ModelGroup>(deployment_, std::vector<MemberPlan>{{"", 0, deployment_}},
                                        ModelGroup::Reasons(), table_);
  Blobs blobs;
  ModelVersion version = Registry(blobs).read(share.record);
  auto repository = TritonRepository::read(version.files, version.model, blobs);
  return std::make_shared<ModelGroup>(
      deployment_,
      plan_triton_members(deployment_, repository, repository.main_model(deployment_.name, share.file)),
      repository.unsupported, table_);
}

std::shared_ptr<Host> Rollout::load(const VersionShare& share) {
  if (auto host = reusable_host(share)) return host;
  std::shared_ptr<ModelGroup> group = load_despite_losses([&] {
    std::shared_ptr<ModelGroup> planned = plan_group(share);
    load_members(*planned, share);
    if (std::string members = planned->first().description().members; !members.empty()) {
      planned = std::make_shared<ModelGroup>(deployment_, plan_application_members(deployment_, members),
                                             ModelGroup::Reasons(), table_);
      load_members(*planned, share);
    } else if (!deployment_.members.empty() && share.format == kApplicationFormat) {
      throw_invalid("`members` needs an application of troupe.serve, but {} is a plain ASGI application",
                    share.file);
    }
    return planned;
  });
  loaded_.push_back(group);
  callbacks_.report(fmt::format("testing version {}", share.number));
  for (const auto& [name, why] : group->unsupported()) {
    for (const Served::Version& old : previous_.versions)
      if (old.host->group().find(name) != nullptr)
        throw_invalid("{}, but the previous version serves it", why);
  }
  for (const ModelGroup::Member& member : group->members()) add_warning(warm_up(*member.host));
  return group->share(group->first());
}

// The members load at the same time, because they may call each other meanwhile. The first failure stops all.
void Rollout::load_members(ModelGroup& group, const VersionShare& share) {
  std::stop_source failed;
  std::stop_callback superseded(unwanted_, [&] { failed.request_stop(); });
  std::exception_ptr failure;
  auto attempt = [&](const std::function<void()>& step) {
    try {
      step();
    } catch (...) {
      if (failed.request_stop()) failure = std::current_exception();
    }
  };
  std::vector<std::future<void>> loads;
  for (std::size_t index = 0; index < group.members().size() && !failed.stop_requested(); ++index) {
    const Deployment& member = group.members()[index].plan.deployment;
    const ReplicaNeeds needs = ReplicaNeeds::of(member);
    if (member.is_placed()) attempt([&] { reserve(needs, 1, Urgency::required); });
    callbacks_.report("loading " + group.members()[index].plan.title(share.number));
    loads.push_back(std::async(std::launch::async, attempt, [&, index] {
      if (!failed.stop_requested()) group.load(index, share, spare_, failed.get_token());
    }));
    // The next member must neither count nor release the reservation of this one.
    while (spare_->count(needs) > 0 && loads.back().wait_for(kPollInterval) != std::future_status::ready) {
    }
  }
  loads.clear();
  if (failure) std::rethrow_exception(failure);
  throw_if_unwanted();
  group.finish_loading();
}

// A member that answers under the deployment's name also succeeds an ordinary model.
std::vector<Host*> Rollout::predecessors_of(const ModelGroup::Member& member) const {
  const ModelGroup& own = member.host->group();
  const bool is_latest = own.find(member.plan.name) == &member;
  std::vector<Host*> out;
  for (const Served::Version& version : previous_.versions) {
    if (const ModelGroup::Member* same =
            version.host->group().find(member.plan.name, is_latest ? 0 : member.plan.version))
      out.push_back(same->host.get());
    else if (version.host->deployment().name == member.plan.deployment.name)
      out.push_back(version.host.get());
  }
  return out;
}

void Rollout::test(ModelGroup& group) {
  for (const ModelGroup::Member& member : group.members())
    add_warning(replay(*member.host, predecessors_of(member), deployment_.replay));
}

void Rollout::add_warning(const std::string& warning) {
  if (!warning.empty()) warning_ += (warning_.empty() ? "" : "; ") + warning;
}

const Served& Rollout::run() {
  for (const VersionShare& share : deployment_.versions) {
    auto host = load(share);
    if (!previous_.answers_with(*host)) test(host->group());
    next_.versions.push_back({std::move(host), share.number, share.percent});
  }
  for (const VersionShare& share : deployment_.shadows)
    next_.shadows.push_back({load(share), share.number, share.percent});
  is_tested_ = true;
  for (const auto& group : loaded_) {
    for (const ModelGroup::Member& member : group->members()) {
      // An autoscaled version starts with the replicas that the current load has required.
      std::uint32_t replicas = member.plan.replicas_in(deployment_);
      const Scaling scaling = member.plan.scaling_in(deployment_);
      if (auto old = predecessors_of(member);
          scaling.max > 0 && old.size() == 1 && next_.versions.size() == 1)
        replicas = std::max(replicas, old[0]->wanted_replicas());
      member.host->limit_replicas(1);
      member.host->scale(replicas, scaling);
    }
  }
  for (const auto& group : loaded_)
    for (const ModelGroup::Member& member : group->members()) grow(*member.host);
  return next_;
}

void Rollout::commit() {
  is_committed_ = true;
  for (const auto* versions : {&next_.versions, &next_.shadows}) {
    for (const Served::Version& version : *versions) {
      ModelGroup& group = version.host->group();
      // Until now, a failure would have left all the traffic with the versions that stay.
      const bool stays = std::ranges::find(loaded_, group.shared_from_this()) == loaded_.end();
      for (const auto& [plan, host] : group.members()) {
        host->limit_replicas(std::nullopt);
        if (stays) host->scale(plan.replicas_in(deployment_), plan.scaling_in(deployment_));
      }
    }
  }
  reroute_from_emptied();
}

// A group in which one member has no replica cannot answer any request.
void Rollout::reroute_from_emptied() {
  for (Donor& donor : donors_)
    if (donor.cap == 0U) donor.host->group().first().set_rerouting(true);
}

// If the cluster cannot hold all replicas, the others start when resources become free.
void Rollout::grow(Host& host) {
  const std::uint32_t wanted = host.wanted_replicas();
  const ReplicaNeeds needs = ReplicaNeeds::of(host.deployment());
  for (std::uint32_t count = 1; count < wanted;) {
    std::uint32_t more = host.deployment().is_placed() ? 0 : wanted - count;
    while (count + more < wanted &&
           reserve(needs, more + 1, more == 0 ? Urgency::may_replace : Urgency::if_free))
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

// Returns null if the old replicas cannot free enough resources for a new replica.
Rollout::Donor* Rollout::useful_donor(const ReplicaNeeds& needs) {
  for (Donor& donor : donors_)
    if (ReplicaNeeds::of(donor.host->deployment()) == needs && donor.host->replicas() > 0) return &donor;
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
    if (found != nullptr && may_run_on(needs, node) && node.free.covers(needs.resources())) return found;
  }
  return nullptr;
}

// Waits until the replica has finished its request and has unloaded its model.
void Rollout::take_replica(Donor& donor, const ReplicaNeeds& needs) {
  callbacks_.report(
      fmt::format("stopping a replica of version {} to free its resources, after its requests have finished",
                  donor.host->version().number));
  if (is_tested_) publish_both();
  std::uint64_t received = spare_->received();
  donor.cap = std::max<std::uint32_t>(donor.host->replicas(), 1) - 1;
  if (donor.cap == 0U) pause(donor.host->group());
  donor.host->limit_replicas(donor.cap);
  if (is_published_) reroute_from_emptied();
  auto timeout = std::chrono::milliseconds(deployment_.load_timeout_ms);
  if (donor.host->dispatcher() != nullptr) timeout += donor.host->options().limits.drain;
  for (auto end = Host::Clock::now() + timeout; spare_->received() == received;) {
    throw_if_unwanted();
    if (Host::Clock::now() > end) throw_failure(no_capacity(needs, timeout));
    std::this_thread::sleep_for(kPollInterval);
    donor.host->limit_replicas(donor.cap);
  }
}

// The limits of the requests bound this wait.
void Rollout::pause(ModelGroup& group) {
  group.set_paused(true);
  for (; group.has_requests(); std::this_thread::sleep_for(kPollInterval)) throw_if_unwanted();
  if (group.members().size() > 1) group.wait_until_idle(kBackgroundWait);
}

void Rollout::publish_both() {
  if (std::exchange(is_published_, true)) return;
  Served both = next_;
  for (const Served::Version& version : previous_.versions) {
    auto is_member = [&](const Donor& donor) { return &donor.host->group() == &version.host->group(); };
    if (std::ranges::any_of(donors_, is_member)) both.leaving.push_back(version);
  }
  callbacks_.publish(both);
  reroute_from_emptied();
}

// Returns whether there are `count` spare reservations afterward.
bool Rollout::reserve(const ReplicaNeeds& needs, std::size_t count, Urgency urgency) {
  if (spare_->count(needs) >= count) return true;
  bool should_fit = has_free_resources(needs);
  if (!should_fit && urgency == Urgency::if_free) return false;
  auto reservation = std::make_unique<Reservation>(needs);
  auto timeout = std::chrono::milliseconds(deployment_.load_timeout_ms);
  auto end = Host::Clock::now() + timeout;
  auto give_way_at = Host::Clock::now() + (should_fit ? kPlacementWait : kInfeasibleWait);
  while (spare_->count(needs) < count) {
    throw_if_unwanted();
    spare_->release_others(needs);
    if (reservation->wait_until_placed(kPollInterval)) {
      spare_->put(std::move(reservation));
      break;
    }
    if (Host::Clock::now() > end) throw_failure(no_capacity(needs, timeout));
    if (Host::Clock::now() < give_way_at) continue;
    if (urgency == Urgency::if_free) return false;
    if (Donor* donor = useful_donor(needs)) {
      bool may_fit_then = frees_enough(*donor->host, needs);
      take_replica(*donor, needs);
      give_way_at = Host::Clock::now() + (may_fit_then ? kPlacementWait : kInfeasibleWait);
    } else if (urgency == Urgency::required) {
      callbacks_.report(fmt::format("waiting for free resources ({})", needs.describe()));
      give_way_at = Host::Clock::now() + 1s;
    } else {
      return false;
    }
  }
  return true;
}

void Rollout::restore() {
  for (Donor& donor : donors_) {
    donor.host->group().first().set_rerouting(false);
    donor.host->group().set_paused(false);
  }
  if (is_published_) callbacks_.publish(previous_);
  for (const auto& group : loaded_) {
    // The requests that it has begun need all of its members.
    group->set_paused(true);
    auto end = Host::Clock::now() + std::chrono::milliseconds(deployment_.timeout_ms);
    while (group->has_requests() && Host::Clock::now() < end) std::this_thread::sleep_for(kPollInterval);
    for (const ModelGroup::Member& member : group->members()) member.host->limit_replicas(0);
    group->first().set_rerouting(true);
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
