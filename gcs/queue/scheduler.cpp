#include "gcs/queue/scheduler.h"

#include <algorithm>
#include <bit>

#include "gcs/queue/scheduler_state.h"

namespace troupe::gcs {

using queue::Gang;
using queue::kNever;
using queue::Shape;

namespace {

std::size_t hash_of(const std::vector<Resources>& bundles, Strategy strategy) {
  std::size_t hash = bundles.size() * 4 + static_cast<std::size_t>(strategy);
  for (const auto* bundle : {&bundles.front(), &bundles.back()}) {
    for (const auto& [name, units] : bundle->all())
      hash = hash * 0x9E3779B97F4A7C15u + std::hash<std::string>()(name) + static_cast<std::size_t>(units);
  }
  return hash;
}

std::pair<Time, queue::Rank> end_of(const Gang& gang) { return {gang.ends(gang.since), gang.rank}; }

}  // namespace

Gang* Scheduler::State::find(GangId id) {
  auto found = gangs.find(id);
  return found == gangs.end() ? nullptr : &found->second;
}

std::shared_ptr<Shape> Scheduler::State::share_shape(const Demand& demand, std::vector<Resources> bundles,
                                                     const TopologyRequest& topology, NodeFilter filter) {
  std::size_t hash = hash_of(bundles, demand.strategy);
  auto [at, end] = shapes.equal_range(hash);
  for (; at != end; ++at) {
    const Shape& known = *at->second;
    if (known.strategy == demand.strategy && known.is_job == demand.is_job && known.bundles == bundles &&
        known.filter == filter && known.topology == topology)
      return at->second;
  }
  if (shapes.size() >= max_shapes) {
    std::erase_if(shapes, [](const auto& entry) { return entry.second.use_count() == 1; });
    max_shapes = std::max<std::size_t>(64, shapes.size() * 2);
  }
  auto shape = std::make_shared<Shape>();
  double gpus = 0, cpus = 0;
  for (const Resources& bundle : bundles) {
    gpus += bundle.amount("gpu");
    cpus += bundle.amount("cpu");
  }
  shape->width = gpus > 0 ? gpus : cpus;
  shape->need = shares.need_of(bundles, demand.is_job);
  shape->bundles = std::move(bundles);
  shape->strategy = demand.strategy;
  shape->is_job = demand.is_job;
  shape->filter = std::move(filter);
  shape->topology = topology;
  shape->levels = &levels_in_use;
  shapes.emplace(hash, shape);
  return shape;
}

void Scheduler::State::assign(Gang& gang) {
  queue::Claimant claimant = shares.claimant_of(gang.demand);
  gang.queue = claimant.queue;
  gang.user = claimant.user;
}

void Scheduler::State::update_unit(Gang& gang, bool enters) {
  JobId id = gang.lineage.unit;
  if (!id) return;
  queue::Unit& unit = units[id];
  auto& members = gang.state == Gang::State::waiting ? unit.waiting : unit.running;
  if (enters)
    members.emplace(gang.rank, &gang);
  else
    members.erase(gang.rank);
  if (unit.waiting.empty() || unit.running.empty())
    started_units.erase(id);
  else
    started_units.insert(id);
  if (unit.waiting.empty() && unit.running.empty()) units.erase(id);
}

void Scheduler::State::enter(Gang& gang) {
  update_unit(gang, true);
  if (gang.state == Gang::State::waiting) {
    Time left = gang.ends(0);
    gang.length = left == kNever ? 0 : std::bit_width(static_cast<std::uint64_t>(std::max<Time>(1, left)));
    lines.add(gang);
    if (gang.topology_deadline != 0) topology_deadlines.emplace(gang.topology_deadline, gang.demand.id);
  } else {
    if (gang.is_in_queue) shares.add(gang);
    running.emplace(end_of(gang), &gang);
    if (gang.demand.preemptible && gang.state == Gang::State::running)
      victims.insert({gang.demand.priority, gang.since, &gang});
    if (gang.may_be_overdue()) estimates.emplace(gang.ends(gang.since), gang.demand.id);
  }
}

void Scheduler::State::leave(Gang& gang) {
  update_unit(gang, false);
  if (gang.state == Gang::State::waiting) {
    lines.remove(gang);
    topology_deadlines.erase({gang.topology_deadline, gang.demand.id});
  } else {
    if (gang.is_in_queue) shares.remove(gang);
    running.erase(end_of(gang));
    estimates.erase({gang.ends(gang.since), gang.demand.id});
    victims.erase({gang.demand.priority, gang.since, &gang});
  }
}

void Scheduler::State::preempt(Gang& victim, GangId in_favor_of, Time now, Decisions& out) {
  bool is_overdue = victim.may_be_overdue() && victim.ends(victim.since) <= now;
  leave(victim);
  victim.state = Gang::State::leaving;
  victim.leave_by = now + victim.demand.notice;
  victim.other = in_favor_of;
  enter(victim);
  leaving.insert(victim.demand.id);
  out.preempt.push_back({victim.demand.id, in_favor_of, victim.leave_by, is_overdue});
}

bool Scheduler::State::impossible(Shape& shape, const std::vector<Host>& hosts) const {
  if (shape.impossible != cluster && shape.possible != cluster) {
    std::deque<NodeSlots> empty;
    std::vector<Host> all = hosts;
    for (Host& host : all) host.slots = &empty.emplace_back(host.slots->total());
    (shape.plan_on(all) ? shape.possible : shape.impossible) = cluster;
  }
  return shape.impossible == cluster;
}

Scheduler::Scheduler(Policy policy) : state_(std::make_unique<State>(policy)) { configure({}, 0); }
Scheduler::~Scheduler() = default;
Scheduler::Scheduler(Scheduler&&) noexcept = default;
Scheduler& Scheduler::operator=(Scheduler&&) noexcept = default;

void Scheduler::configure(QueueTree tree, Time now) {
  (void)now;
  if (state_->policy != Policy::fair) tree.queues.clear();
  state_->shares.configure(std::move(tree));
  state_->lines.resize(state_->shares.size());
  state_->running.clear();
  state_->victims.clear();
  for (auto& [id, gang] : state_->gangs) {
    state_->assign(gang);
    state_->enter(gang);
  }
}

void Scheduler::set_levels(TopologyLevels levels) {
  state_->levels = std::move(levels);
  ++state_->cluster;
}

void Scheduler::submit(Demand demand, Time now) {
  ended(demand.id, now);
  Gang& gang = state_->gangs[demand.id];
  gang.shape = state_->share_shape(demand, std::exchange(demand.bundles, {}), demand.topology);
  std::int64_t turn = state_->policy == Policy::fair ? -std::int64_t{demand.priority} : 0;
  gang.rank = {turn, demand.submitted, demand.id};
  gang.demand = std::move(demand);
  state_->assign(gang);
  state_->enter(gang);
}

void Scheduler::set_filter(GangId id, NodeFilter filter) {
  Gang* gang = state_->find(id);
  if (gang == nullptr || gang->shape->filter == filter) return;
  state_->leave(*gang);
  gang->shape =
      state_->share_shape(gang->demand, gang->shape->bundles, gang->shape->topology, std::move(filter));
  state_->enter(*gang);
}

void Scheduler::moved(GangId id, std::vector<BundlePlace> places) {
  if (Gang* gang = state_->find(id); gang != nullptr && gang->state != Gang::State::waiting)
    gang->places = std::move(places);
}

void Scheduler::started(GangId id, std::vector<BundlePlace> places, Time now, bool backfilled) {
  Gang* gang = state_->find(id);
  if (gang == nullptr || gang->state != Gang::State::waiting) return;
  state_->leave(*gang);
  gang->state = Gang::State::running;
  gang->places = std::move(places);
  gang->since = now;
  gang->backfilled = backfilled;
  gang->end = {};
  gang->timeout = {};
  gang->promised.clear();
  std::erase(state_->promised, id);
  state_->enter(*gang);
}

void Scheduler::add_unqueued(GangId id, const Resources& held, BundlePlace place, Time now) {
  if (state_->find(id) != nullptr) return;
  submit({.id = id, .bundles = {held}}, now);
  state_->find(id)->is_in_queue = false;
  started(id, {std::move(place)}, now);
}

bool Scheduler::set_expected_end(GangId id, ExpectedEnd end) {
  Gang* gang = state_->find(id);
  if (gang == nullptr || gang->state != Gang::State::running || gang->end == end) return false;
  state_->leave(*gang);
  gang->end = end;
  state_->enter(*gang);
  return true;
}

void Scheduler::set_lineage(GangId id, Lineage lineage) {
  Gang* gang = state_->find(id);
  if (gang == nullptr) return;
  state_->update_unit(*gang, false);
  gang->lineage = std::move(lineage);
  state_->update_unit(*gang, true);
}

void Scheduler::ended(GangId id, Time) {
  Gang* gang = state_->find(id);
  if (gang == nullptr) return;
  state_->leave(*gang);
  std::erase(state_->promised, id);
  state_->leaving.erase(id);
  state_->gangs.erase(id);
}

void Scheduler::yielded(GangId id, Time now) {
  Gang* gang = state_->find(id);
  if (gang == nullptr || gang->state == Gang::State::waiting) return;
  state_->leave(*gang);
  gang->ran = gang->ran_by(now);
  gang->state = Gang::State::waiting;
  gang->places.clear();
  state_->leaving.erase(id);
  gang->why = queue::Why::turn;
  gang->topology_deadline = 0;
  if (gang->shape->topology != gang->demand.topology)
    gang->shape =
        state_->share_shape(gang->demand, gang->shape->bundles, gang->demand.topology, gang->shape->filter);
  state_->enter(*gang);
}

void Scheduler::decide(const std::vector<Host>& hosts, Time now, Decisions& out) {
  State& state = *state_;
  ++state.round;
  state.now = now;
  state.held.clear();
  state.awaited_units.clear();
  state.wake_at.reset();
  state.next_start.reset();
  state.first = {};
  queue::Amounts before = state.shares.cluster();
  state.shares.begin(hosts, now);
  std::size_t which = 0;  // Nodes of the same size differ in their labels.
  for (const Host& host : hosts) which = which * 0x9E3779B97F4A7C15u + host.id.value;
  if (std::exchange(state.hosts, which) != which || before != state.shares.cluster()) ++state.cluster;
  state.prepare_topology(hosts);
  if (state.by_work())
    state.decide_by_work(hosts, now, out);
  else
    state.decide_in_order(hosts, now, out);
}

void Scheduler::allow_preemption(bool is_allowed) { state_->may_preempt = is_allowed; }

std::optional<Time> Scheduler::wake_at() const {
  Time at = state_->wake_at.value_or(kNever);
  auto overdue = state_->estimates.lower_bound({state_->now + 1, {}});
  if (overdue != state_->estimates.end()) at = std::min(at, overdue->first);
  if (!state_->topology_deadlines.empty()) at = std::min(at, state_->topology_deadlines.begin()->first);
  return at == kNever ? std::nullopt : std::optional(at);
}

std::optional<Expected> Scheduler::next_start() const { return state_->next_start; }
const std::vector<Held>& Scheduler::held() const { return state_->held; }

}  // namespace troupe::gcs
