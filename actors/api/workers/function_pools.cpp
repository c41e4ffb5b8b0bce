#include "actors/api/workers/function_pools.h"

#include <algorithm>

#include "actors/api/internal/reservation.h"
#include "actors/api/workers/function_worker.h"
#include "core/base/clock.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/own_actor.h"
#include "troupe/runtime.h"

namespace troupe::detail {
namespace {

// A nested function usually runs on its parent's resources, so another worker is requested only after this
// delay.
constexpr std::int64_t kNestedRequestDelayNs = 10'000'000;

// Every worker has its own pools, so their idle workers would keep one another waiting.
constexpr std::int64_t kNestedIdleTimeoutNs = 50'000'000;

// The functions of an actor run on its CPUs only if they have found no others for this long.
constexpr std::int64_t kActorStandInDelayNs = 200'000'000;

bool fits_on_cpus_of(const ActorIdentity& actor, const FunctionOptions& options) {
  const Resources& resources = options.resources();
  bool needs_only_cpus = resources.all().size() == 1 && resources.units("cpu") > 0;
  return needs_only_cpus && resources.amount("cpu") <= actor.cpus && has_own_variables(options.env()) &&
         !options.seat().gang && (options.node().empty() || options.node() == actor.node_name);
}

struct LanePools final : LaneGuest {
  std::shared_ptr<FunctionPools> pools;
};

}  // namespace

FunctionPools* FunctionPools::existing(Lane& lane) {
  return lane.guest ? static_cast<LanePools&>(*lane.guest).pools.get() : nullptr;
}

FunctionPools& FunctionPools::of(Lane& lane) {
  if (!lane.guest) {
    auto guest = std::make_unique<LanePools>();
    guest->pools = std::make_shared<FunctionPools>(lane, nullptr);
    lane.guest = std::move(guest);
  }
  return *existing(lane);
}

WorkerPool& FunctionPools::pool_for(const FunctionOptions& options) {
  const Resources& resources = options.resources();
  for (Entry& entry : entries_) {
    if (entry.resources == resources && entry.node == options.node() && entry.seat == options.seat() &&
        entry.variables == options.env())
      return *entry.pool;
  }
  // The light actors of a lane share its pools, so the workers belong to none of them.
  ActorId owner = worker_ != nullptr ? worker_->id() : lane_.hands_off() ? ActorId() : running_actor();
  WorkerPool::Trade trade;
  trade.what = "the worker pool for functions";
  trade.spawn = [resources, node = options.node(), seat = options.seat(), owner, variables = options.env()] {
    return FunctionWorker::spawn(resources, node, seat, owner, variables);
  };
  // The free resources of nodes say nothing about those of a bundle.
  if (options.node().empty() && !options.seat().gang && !reservation()) {
    trade.spawn_on = [resources, owner, variables = options.env()](const std::string& node) {
      return FunctionWorker::spawn(resources, node, {}, owner, variables);
    };
  }
  trade.resources = resources;
  trade.others_wait = [this](std::int64_t now) { return has_unmet_demand(now); };
  trade.waits = [this] { release_idle_workers(0); };
  trade.name_of = name_of_function;
  trade.retire_method = FunctionWorker::retire_method();
  AssignmentRules rules;
  bool fits_locally = worker_ != nullptr && worker_->can_host(options);
  if (worker_ != nullptr && !fits_locally) rules.rest = kNestedIdleTimeoutNs;
  if (fits_locally) {
    rules.timeout = kNestedRequestDelayNs;
    trade.self = worker_->id();
    trade.runs_inline = [this, resources](const Piece& piece) {
      return worker_->runs_inline(piece, resources);
    };
    trade.spawn_stand_in = [this, resources] { return worker_->spawn_stand_in(resources); };
  } else if (auto actor = own_actor();
             actor && !FunctionWorker::is_in_this_process() && fits_on_cpus_of(*actor, options)) {
    fits_locally = true;
    trade.runs_inline = [](const Piece&) { return false; };
    trade.stand_in_delay = kActorStandInDelayNs;
    trade.spawn_stand_in = [actor, resources] {
      return FunctionWorker::spawn_stand_in_for(*actor, resources);
    };
    // The waits of threads and of Python's coroutines are not visible here, so these count as always waiting.
    if (lane_.drivable()) set_local_slots(1);
  }
  auto pool = std::make_shared<WorkerPool>(lane_, rules, std::move(trade));
  entries_.push_back({resources, options.node(), options.seat(), pool, fits_locally, options.env()});
  if (fits_locally) pool->lend(local_slots_);
  return *pool;
}

void FunctionPools::release_idle_workers(std::int64_t nanoseconds) {
  release_until_ = std::max(release_until_, steady_ns() + nanoseconds);
  lane_.post_function([weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self) return;
    for (Entry& entry : self->entries_) entry.pool->work();
  });
}

void FunctionPools::set_local_slots(int slots) {
  int change = slots - std::exchange(local_slots_, slots);
  for (Entry& entry : entries_) {
    if (entry.fits_locally) entry.pool->lend(change);
  }
}

// A wait may have begun before these pools existed.
void FunctionPools::on_actor_wait(bool begins) {
  actor_waits_ = std::max(0, actor_waits_ + (begins ? 1 : -1));
  set_local_slots(std::min(actor_waits_, 1));
}

bool FunctionPools::has_functions() const {
  return std::any_of(entries_.begin(), entries_.end(),
                     [](const Entry& entry) { return entry.pool->has_pieces(); });
}

bool FunctionPools::has_busy_stand_in() const {
  return std::any_of(entries_.begin(), entries_.end(),
                     [](const Entry& entry) { return entry.pool->has_busy_stand_in(); });
}

bool FunctionPools::is_busy() const {
  return std::any_of(entries_.begin(), entries_.end(),
                     [](const Entry& entry) { return entry.pool->is_busy(); });
}

bool FunctionPools::has_unmet_demand(std::int64_t now) const {
  return now < release_until_ || std::any_of(
                                     entries_.begin(), entries_.end(),
                                     [](const Entry& entry) { return entry.pool->lacks_members(); });
}

void FunctionPools::close() {
  for (Entry& entry : entries_)
    entry.pool->close(Error(ErrorKind::cancelled, "the submitting function's worker has exited"));
}

}  // namespace troupe::detail
