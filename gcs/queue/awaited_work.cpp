#include "gcs/queue/awaited_work.h"

#include <algorithm>
#include <utility>

namespace troupe::gcs::queue {
namespace {

// Most holders that are about to leave on their own do so within this time.
constexpr Time kMinHolderTimeout = 5'000;

bool has_timed_out_on(const Gang& blocked, const Gang& holder) {
  return holder.since < blocked.timeout.expired_at;
}

// A worker that makes progress leaves at its next boundary, whatever its program waits for.
bool leaves_on_its_own(const Gang& holder) { return holder.end.is_soon && !holder.end.is_waiting; }

bool is_nested_in(const Gang& request, const Gang& holder) {
  return std::ranges::count(request.lineage.parents, holder.demand.id) > 0;
}

// Replaces the watched holder.
void watch(HolderTimeout& timeout, const Gang* holder, Time now) {
  if (timeout.watched) timeout.longest_stay = std::max(timeout.longest_stay, now - timeout.watched_since);
  timeout.watched = holder != nullptr ? holder->demand.id : GangId();
  timeout.watched_since = holder != nullptr ? holder->since : 0;
}

}  // namespace

const Unit* AwaitedWork::unit_with_requests(const Gang& holder) const {
  auto found = state_.units.find(holder.lineage.unit);
  return found != state_.units.end() && !found->second.waiting.empty() ? &found->second : nullptr;
}

bool AwaitedWork::may_be_stalled(const Gang& holder) const {
  return holder.end.is_waiting || (!holder.end.is_soon && unit_with_requests(holder) != nullptr);
}

void AwaitedWork::wake_at(Time time) { state_.wake_at = std::min(time, state_.wake_at.value_or(kNever)); }

// Work of a started unit avoids other stalled work, which might otherwise wait for it in return.
Endings AwaitedWork::endings_for(const Gang& blocked, std::vector<Ending> started) const {
  bool has_started = state_.started_units.contains(blocked.lineage.unit);
  auto delay_of = [this, &blocked, has_started](const Gang& holder) {
    bool is_own = has_started && holder.lineage.unit == blocked.lineage.unit;
    if (is_own && (!leaves_on_its_own(holder) || is_nested_in(blocked, holder))) return Delay::last;
    bool is_avoided = has_timed_out_on(blocked, holder) &&
                      (holder.end.is_waiting || (has_started && may_be_stalled(holder)));
    return is_avoided ? Delay::late : Delay::none;
  };
  return {state_.running, std::move(started), now_, delay_of};
}

Holders AwaitedWork::holders_at_limit(const Gang& blocked) const {
  Holders holders;
  if (state_.started_units.empty()) return holders;
  std::vector<Shares::Excess> excesses = excesses_of(state_, blocked);
  for (Endings endings = endings_for(blocked); !excesses.empty();) {
    std::optional<Ending> ending = endings.next();
    if (!ending) break;
    if (ending->gang->is_in_queue && state_.shares.reduce(excesses, *ending->gang))
      holders.push_back(ending->gang);
  }
  return holders;
}

// Each time that the timeout expires, the gang loses what was kept for it. It then watches how long the
// holder stays, and waits longer than that for the next one. So holders that do end cannot starve it.
bool AwaitedWork::update_timeout(Gang& blocked, const Holders& holders) {
  HolderTimeout& timeout = blocked.timeout;
  timeout.blocked_since = std::min(timeout.blocked_since, now_);
  const Gang* watched = state_.find(timeout.watched);
  if (watched == nullptr || watched->state == Gang::State::waiting) watch(timeout, nullptr, now_);
  const Gang* first_due = nullptr;
  Time due = kNever;
  for (const Gang* holder : holders) {
    if (has_timed_out_on(blocked, *holder) || !may_be_stalled(*holder)) continue;
    Time stay_so_far = timeout.watched ? holder->since - timeout.watched_since : 0;
    Time its_due = holder->since + std::max(timeout.longest_stay, stay_so_far) + kMinHolderTimeout;
    // A worker that waits has already had its time.
    if (!holder->end.is_waiting) its_due = std::max(its_due, timeout.blocked_since + kMinHolderTimeout);
    if (its_due >= due) continue;
    due = its_due;
    first_due = holder;
  }
  if (first_due == nullptr) return false;
  if (due > now_) {
    wake_at(due);
    return false;
  }
  timeout.expired_at = now_;
  if (first_due->since >= timeout.blocked_since) watch(timeout, first_due, now_);
  return true;
}

void AwaitedWork::add(const Gang& blocked, const Holders& holders) {
  for (const Gang* holder : holders) {
    const Unit* unit = unit_with_requests(*holder);
    if (unit == nullptr) continue;
    JobId id = holder->lineage.unit;
    bool needs_whole_unit = !leaves_on_its_own(*holder) && has_timed_out_on(blocked, *holder);
    if (needs_whole_unit) state_.awaited_units.emplace(blocked.demand.id, id);
    if (whole_units_.contains(id)) continue;
    if (needs_whole_unit) whole_units_.insert(id);
    for (const auto& [rank, request] : unit->waiting) {
      if (request == &blocked || !(needs_whole_unit || is_nested_in(*request, *holder))) continue;
      if (known_.insert(request->demand.id).second) requests_.push_back(request);
    }
  }
}

bool AwaitedWork::is_first_of_its_kind(const Gang& request) {
  return followed_.emplace(request.shape.get(), request.lineage.unit, request.lineage.parents).second;
}

bool AwaitedWork::is_extra_worker(const Gang& request) const {
  return std::ranges::any_of(state_.units.at(request.lineage.unit).running, [&](const auto& entry) {
    const Gang& worker = *entry.second;
    return leaves_on_its_own(worker) && worker.shape->bundles == request.shape->bundles &&
           worker.lineage.parents == request.lineage.parents;
  });
}

std::vector<Shares::Excess> excesses_of(Scheduler::State& state, const Gang& gang) {
  Resources lent;
  for (GangId id : gang.lineage.parents) {
    const Gang* parent = state.find(id);
    if (parent != nullptr && parent->end.lends && parent->queue == gang.queue)
      lent.set_units("cpu", lent.units("cpu") + parent->shape->bundles.front().units("cpu"));
  }
  return state.shares.excesses(gang.claimant(), gang.shape->need, state.shares.amounts(lent));
}

}  // namespace troupe::gcs::queue
