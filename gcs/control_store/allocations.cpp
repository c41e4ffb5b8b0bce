// Every reservation passes through here, whatever holds it: it is accounted, and ends at its queue's time
// limit (docs/design/policy.md).
#include <fmt/core.h>

#include <algorithm>

#include "core/os/process.h"
#include "core/text/units.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr Time kRenewalInterval = 2'000;  // Workers report their boundaries at most this often.
constexpr std::size_t kMaxUserBytes = 1000;

// Returns the share of the dominant resource.
double part_of_node(const Resources& wanted, const Resources& total) {
  double part = 0;
  for (const auto& [name, units] : wanted.all())
    if (total.units(name) > 0) part = std::max(part, wanted.amount(name) / total.amount(name));
  return part;
}

}  // namespace

std::string ControlStore::user_of(JobId id) const {
  if (const BatchJob* found = batch_.job(id)) return batch_.spec(*found).user;
  const JobRecord* found = job(id);
  if (found == nullptr) return {};
  if (!found->info.owner.empty()) return found->info.owner;
  std::string user = find_variable(found->info.environment, "TROUPE_USER").value_or("");
  if (user.empty()) user = find_variable(found->info.environment, "USER").value_or("");
  return user.substr(0, kMaxUserBytes);
}

QueueBounds ControlStore::bounds_of(const std::string& queue) const {
  return queues_ ? gcs::bounds_of(*queues_, queue) : QueueBounds();
}

double ControlStore::price_of(const Resources& bundle, NodeId id) const {
  const NodeRecord* there = node(id);
  if (there == nullptr || there->info.price <= 0) return 0;
  return there->info.price * part_of_node(bundle, there->info.resources);
}

void ControlStore::open_allocation(const ActorRecord& record, std::optional<AllocationTerms> stored) {
  if (record.lender) return;
  const Resources& resources = record.spec->resources;
  if (resources.empty()) {
    std::string queue = queues_ && !record.spec->seat.gang ? queue_of(*record.spec) : "";
    if (queue.empty() || bounds_of(queue).max_time_limit == 0) return;
    AllocationTerms terms = stored ? std::move(*stored) : AllocationTerms{user_of(record.job), now_};
    return open_allocation(record.spec->actor.value, {record.job, std::move(queue), {}, std::move(terms)});
  }
  JobRecord& job = jobs_.at(record.job);
  ++job.holders;
  job.note_request(queue_of(*record.spec));
  bool is_in_gang = record.bundle != kAnyBundle;
  std::uint64_t holder = is_in_gang ? record.spec->seat.gang.value : record.spec->actor.value;
  if (!is_in_gang) {
    AllocationTerms terms =
        stored ? std::move(*stored)
               : AllocationTerms{user_of(record.job), now_, price_of(resources, record.node)};
    open_allocation(holder, {record.job, queue_of(*record.spec), resources, std::move(terms)});
    scheduler_.add_unqueued({holder}, resources, {record.node, record.gpus}, now_);
    if (!record.queued) update_lineage(record);
  }
  // A gang has no class of its own. The actor in its first bundle tells a sweep's worker from a training.
  Allocation* found = allocations_.find(holder);
  if (found == nullptr || (is_in_gang && record.bundle != 0)) return;
  found->kind.class_name = record.spec->class_name;
  update_expected_end(holder);
}

void ControlStore::open_allocation(const GangRecord& record, std::optional<AllocationTerms> stored) {
  const Demand& demand = record.spec->demand;
  const BatchJob* job = batch_job_of(demand.id);
  Time since = job != nullptr && job->is_running() ? job->history.back().started : now_;
  Allocation allocation{record.job, demand.queue, {}, {user_of(record.job), since}};
  allocation.kind.is_gang = true;
  const std::vector<Part>& parts = *placement_.bundles().parts(demand.id);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    allocation.total.add(demand.bundles[i]);
    allocation.terms.price += price_of(demand.bundles[i], parts[i].node);
  }
  if (stored) allocation.terms = std::move(*stored);
  open_allocation(demand.id.value, std::move(allocation));
}

// Renewals are not stored, so the time limit of a worker starts again with the head.
void ControlStore::open_allocation(std::uint64_t holder, Allocation allocation) {
  allocation.limit_from = allocation.terms.is_renewed ? now_ : std::min(allocation.terms.since, now_);
  allocations_.open(holder, std::move(allocation));
  set_deadline(holder);
}

void ControlStore::close_allocation(const ActorRecord& record, Actions& out) {
  if (!record.own_resources().empty()) {
    JobRecord& job = jobs_.at(record.job);
    --job.holders;
    job.last_held = now_;
    if (!record.queued) scheduler_.ended({record.spec->actor.value}, now_);
  }
  close_allocation(record.spec->actor.value, now_, out);
}

void ControlStore::close_allocation(std::uint64_t holder, Time ended, Actions& out) {
  for (std::uint64_t page : allocations_.close(holder, ended)) persist(Table::usage, page, out);
}

// The supervisor of a batch job enforces its limit, also while the head is away. A worker gets no warning,
// because it would take that for a preemption and repeat its work.
void ControlStore::set_deadline(std::uint64_t holder) {
  const Allocation& allocation = *allocations_.find(holder);
  QueueBounds bounds = job_of_gang({holder}) ? QueueBounds() : bounds_of(allocation.queue);
  Time deadline = allocation.limit_from + bounds.max_time_limit + kRenewalInterval;
  if (allocation.terms.is_renewed) deadline += bounds.bounded_grace(kActorGracePeriod);
  allocations_.set_deadline(holder, bounds.max_time_limit == 0 ? 0 : deadline);
}

void ControlStore::apply_new_time_limits() {
  for (const auto& [holder, allocation] : allocations_.all()) set_deadline(holder);
  for (const auto& [id, record] : actors_)
    if (record.node && record.spec->resources.empty() && allocation(id.value) == nullptr)
      open_allocation(record);
}

// Such work has time limits of its own, and the actors without resources may serve it, as a sweep's
// controller does.
Time ControlStore::last_limited_work(JobId program) const {
  const JobRecord& record = jobs_.at(program);
  return scheduler_.has_work(record.unit) ? now_ : record.last_held;
}

void ControlStore::enforce_time_limits(Actions& out) {
  while (std::optional<std::uint64_t> expired = allocations_.take_expired(now_)) {
    std::uint64_t holder = *expired;
    Allocation& allocation = *allocations_.find(holder);
    bool has_no_resources = !allocation.kind.is_gang && allocation.total.empty();
    if (has_no_resources && last_limited_work(allocation.job) > allocation.limit_from) {
      allocation.terms.since = allocation.limit_from = last_limited_work(allocation.job);
      persist(Table::actors, holder, out);
      set_deadline(holder);
      continue;
    }
    QueueBounds bounds = bounds_of(allocation.queue);
    Eviction eviction(
        fmt::format("it reached {}, the max_time_limit of queue {}",
                    text::format_limit(std::chrono::milliseconds(bounds.max_time_limit)), bounds.time_queue),
        std::make_shared<Error>(ErrorKind::deadline_exceeded, "the time limit was exceeded"));
    auto gang = gangs_.find({holder});
    Time grace = gang != gangs_.end() ? gang->second.spec->demand.notice : kActorGracePeriod;
    if (allocation.terms.is_renewed) grace = 0;
    grace = bounds.bounded_grace(grace);
    if (gang == gangs_.end()) {
      warn_actor(actors_.at({holder}), grace, std::move(eviction), out);
    } else if (GangRecord& record = gang->second; record.phase != GangPhase::leaving) {
      warn_gang(record, grace, std::move(eviction), out);
    } else if (now_ + grace < record.leave_by) {  // The notice of a drain does not extend the limit.
      leaving_.erase({record.leave_by, gang->first});
      record.leave_by = now_ + grace;
      leaving_.insert({record.leave_by, gang->first});
    }
  }
}

// Keeping a reservation that no other work wants is equivalent to returning it and being granted it again.
void ControlStore::on(Renew& e, Actions& out) {
  const ActorRecord* record = actor(e.actor);
  if (record == nullptr || record->process != e.session) return;
  bool is_in_gang = record->bundle != kAnyBundle;
  std::uint64_t holder = is_in_gang ? record->spec->seat.gang.value : e.actor.value;
  Allocation* found = record->spec->resources.empty() && !is_in_gang ? nullptr : allocations_.find(holder);
  if (found == nullptr || (is_in_gang && !e.with_gang) || job_of_gang({holder})) return;
  Allocation& allocation = *found;
  record_boundary(holder, allocation);
  if (!std::exchange(allocation.terms.is_renewed, true))
    persist(is_in_gang ? Table::gangs : Table::actors, holder, out);
  if (allocation.deadline != 0 && allocation.deadline <= now_) return;
  if (allocation.deadline != 0 && should_give_way(e.actor, e.with_gang)) return;
  allocation.limit_from = now_;
  set_deadline(holder);
}

UsageReport ControlStore::usage(UsagePeriod period, Time now) const {
  std::vector<UsageInterval> open = allocations_.open_usage(now);
  bool has_all_time = period.since == 0 && period.until > now;
  for (const auto& entry : batch_.undated_usage())
    if (has_all_time) open.push_back({0, 1, entry.second});
  UsageReport report = ledger().report(period, open);
  report.omits_undated = !has_all_time && !batch_.undated_usage().empty();
  return report;
}

}  // namespace troupe::gcs
