// Describes the scheduler's state for users and tests.
#include "gcs/queue/scheduler_state.h"

#include <fmt/core.h>

#include "gcs/queue/awaited_work.h"

namespace troupe::gcs {
namespace {

using queue::Gang;
using queue::kNever;
using queue::Why;

std::string in_words(Time time) {
  std::int64_t seconds = (std::max<Time>(0, time) + 999) / 1000;
  if (seconds < 120) return std::to_string(seconds) + " s";
  if (seconds < 7200) return std::to_string(seconds / 60) + " min";
  return std::to_string(seconds / 3600) + " h";
}

std::string describe(const queue::Shape& shape) {
  bool alike = std::all_of(shape.bundles.begin(), shape.bundles.end(),
                           [&](const Resources& bundle) { return bundle == shape.bundles[0]; });
  std::string count = std::to_string(shape.bundles.size());
  std::string text = alike ? shape.bundles[0].describe() : count + " different bundles";
  if (alike && shape.bundles.size() > 1) text = count + " times " + text;
  if (shape.strategy == Strategy::strict_pack) text += " on one node";
  if (shape.strategy == Strategy::strict_spread) text += " on separate nodes";
  if (!shape.topology.required.empty()) text += " within one " + shape.topology.required;
  if (shape.max_domains > 0 && shape.bundles.size() > 1)
    text += fmt::format(" within {} of level {} (preferred)",
                        shape.max_domains == 1 ? "one domain" : fmt::format("{} domains", shape.max_domains),
                        shape.topology.preferred);
  return text + shape.filter.describe();
}

std::string describe_limit(Scheduler::State& state, const Gang& gang) {
  const queue::Shares& shares = state.shares;
  const std::string& name = shares.queue(gang.queue).name;
  if (shares.beyond_limit(gang.claimant(), gang.shape->need, true))
    return fmt::format("{} exceeds the {} of queue {}", describe(*gang.shape),
                       shares.beyond_limit({gang.queue}, gang.shape->need, true) ? "limit" : "user_limit",
                       name);
  for (const queue::Shares::Excess& excess : queue::excesses_of(state, gang)) {
    if (excess.is_of_user())
      return fmt::format("its user has reached the user_limit of queue {}",
                         shares.queue(excess.of.queue).name);
  }
  return fmt::format("queue {} has reached its limit", name);
}

}  // namespace

Result<void> Scheduler::check_demand(const Demand& demand) const {
  auto wrong = [](const std::string& what) { return Error(ErrorKind::invalid_argument, what); };
  const auto& shares = state_->shares;
  if (demand.bundles.empty()) return wrong("a gang needs at least one bundle");
  for (const Resources& bundle : demand.bundles) {
    if (auto checked = check_request(bundle); !checked) return checked.error();
  }
  if (auto checked = check_topology_request(demand.topology, state_->levels); !checked)
    return checked.error();
  if (state_->policy != Policy::fair) return {};
  std::size_t queue = shares.find(demand.queue);
  if (shares.queue(queue).name != demand.queue) {
    std::string names;
    for (std::size_t i = 1; i < shares.size(); ++i) {
      if (shares.takes_gangs(i)) names += (names.empty() ? "" : ", ") + shares.queue(i).name;
    }
    return wrong(fmt::format("queue {} not found; available queues: {}", demand.queue, names));
  }
  if (!shares.takes_gangs(queue))
    return wrong(fmt::format("queue {} has child queues; specify one of them", demand.queue));
  queue::Amounts need = state_->shares.need_of(demand.bundles, false);
  if (shares.beyond_limit(state_->shares.claimant_of(demand), need, true)) {
    Resources total;
    for (const Resources& bundle : demand.bundles) total.add(bundle);
    return wrong(fmt::format(
        "the request for {} exceeds the {} of queue {}; see `troupe queue list`", total.describe(),
        shares.beyond_limit({queue}, need, true) ? "limit" : "user_limit", demand.queue));
  }
  return {};
}

GangId Scheduler::first() const { return state_->first; }

bool Scheduler::has_reservation(GangId id) const {
  const Gang* gang = state_->find(id);
  return gang != nullptr && gang->is_next(state_->round);
}

GangId Scheduler::ahead_of(GangId id) const {
  const Gang* gang = state_->find(id);
  return gang != nullptr && gang->shape->too_long == state_->round ? gang->shape->behind : GangId();
}

bool Scheduler::has_own_reason(GangId id) const {
  const Gang* gang = state_->find(id);
  return gang != nullptr && gang->why_round == state_->round;
}

WaitReason Scheduler::wait_reason(GangId id) const {
  const Gang* gang = state_->find(id);
  if (gang == nullptr || gang->state != Gang::State::waiting) return WaitReason::none;
  if (gang->shape->impossible == state_->cluster) return WaitReason::unusable_nodes;
  bool is_at_limit = gang->why_round == state_->round && gang->why == Why::limit;
  return is_at_limit ? WaitReason::queue_limit : WaitReason::resources;
}

bool Scheduler::has_work(JobId unit) const { return state_->units.contains(unit); }

bool Scheduler::has_running_work(JobId unit) const {
  auto found = state_->units.find(unit);
  return found != state_->units.end() && !found->second.running.empty();
}

bool Scheduler::is_overtaken_by(GangId id, JobId unit) const {
  return state_->awaited_units.contains({id, unit});
}

std::string Scheduler::reason(GangId id, const std::string& name_ahead) const {
  const Gang* gang = state_->find(id);
  if (gang == nullptr || gang->state != Gang::State::waiting) return {};
  std::string what = describe(*gang->shape), queue = state_->shares.queue(gang->queue).name;
  if (gang->shape->impossible == state_->cluster)
    return fmt::format("the cluster cannot fit {} even when idle", what);
  Why why = gang->why_round == state_->round ? gang->why : Why::turn;
  if (why == Why::turn && gang->shape->too_long == state_->round) why = Why::behind;
  switch (why) {
    case Why::limit:
      return describe_limit(*state_, *gang);
    case Why::places:
      if (gang->other)
        return fmt::format(
            "next in line; waiting for {} to become free; function worker {} keeps its resources while it "
            "waits for its program, an actor or a call",
            what, to_string(ActorId{gang->other.value}));
      return fmt::format("next in line; waiting for {} to become free{}", what,
                         gang->expected == kNever || gang->expected == 0
                             ? ""
                             : ", expected in " + in_words(gang->expected - state_->now));
    case Why::behind:
      return fmt::format("would delay {}, which is ahead of it",
                         name_ahead.empty() ? "gang " + to_string(ahead_of(id)) : name_ahead);
    case Why::leaving:
      return "next in line; waiting for preempted work to save its state and exit";
    case Why::turn:
      break;
  }
  if (gang->shape->full == state_->round) return fmt::format("waiting for {} to become free", what);
  return fmt::format("waiting behind other work in queue {}", queue);
}

std::vector<QueueView> Scheduler::queues() const {
  const auto& shares = state_->shares;
  std::vector<QueueView> views(shares.size());
  for (std::size_t i = 1; i < views.size(); ++i) {
    const Queue& queue = shares.queue(i);
    views[i] = {queue.name, queue.parent, queue.weight, 0, 0, shares.used(i), shares.share(i)};
  }
  for (const auto& [id, gang] : state_->gangs) {
    if (!gang.is_in_queue) continue;
    for (std::size_t i = gang.queue; i != 0; i = shares.parent(i))
      ++(gang.state == Gang::State::waiting ? views[i].waiting : views[i].running);
  }
  std::vector<QueueView> ordered;
  std::vector<std::size_t> open{0};
  while (!open.empty()) {
    std::size_t next = open.back();
    open.pop_back();
    if (next != 0) ordered.push_back(std::move(views[next]));
    const auto& below = shares.below(next);
    open.insert(open.end(), below.rbegin(), below.rend());
  }
  return ordered;
}

std::string Scheduler::check() const {
  std::size_t waiting = 0, running = 0, listed = 0;
  std::vector<queue::Amounts> used(state_->shares.size());
  for (const auto& [id, gang] : state_->gangs) {
    std::string name = "gang " + to_string(id);
    if (gang.state == Gang::State::waiting) {
      ++waiting;
      if (!gang.places.empty()) return name + " is waiting but has reservations";
    } else {
      ++running;
      if (gang.is_in_queue) queue::add_to(used[gang.queue], gang.shape->need);
      if (gang.places.size() != gang.shape->bundles.size())
        return name + " runs without all its reservations";
      auto at = state_->running.find({gang.ends(gang.since), gang.rank});
      if (at == state_->running.end() || at->second != &gang) return name + " runs and is not listed";
    }
    if ((gang.state == Gang::State::leaving) != (state_->leaving.count(id) > 0))
      return name + " has an inconsistent leaving state";
    bool promised = std::count(state_->promised.begin(), state_->promised.end(), id) > 0;
    if (promised == gang.promised.empty()) return name + " has an inconsistent promised reservation";
  }
  for (std::size_t i = 1; i < used.size(); ++i) {
    listed += state_->lines.waiting(i);
    if (!state_->shares.takes_gangs(i)) continue;
    queue::Amounts difference = state_->shares.in_use(i);
    queue::add_to(difference, used[i], -1);
    for (std::size_t r = 0; r < difference.size(); ++r) {
      double size = r < used[i].size() ? used[i][r] : 0;
      if (std::abs(difference[r]) > 1e-6 * (1 + size))
        return "queue " + state_->shares.queue(i).name + " counts what is not in use";
    }
  }
  if (waiting != listed) return "the waiting lists have unknown entries";
  return running == state_->running.size() ? "" : "the running list has unknown entries";
}

}  // namespace troupe::gcs
