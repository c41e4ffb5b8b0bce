// Handles the requests about gangs and their queues.
#include <fmt/core.h>

#include <algorithm>

#include "core/auth/login.h"
#include "gcs/control_store/control_store.h"
#include "gcs/control_store/program_text.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxBundles = 20'000, kMaxGangNameBytes = 256;

Result<void> check_gang_spec(const GangSpec& spec) {
  auto refuse = [](std::string why) { return Error(ErrorKind::invalid_argument, std::move(why)); };
  if (spec.demand.bundles.empty()) return refuse("a gang needs at least one bundle");
  if (spec.demand.bundles.size() > kMaxBundles)
    return refuse(
        fmt::format("a gang can have at most {} bundles, got {}", kMaxBundles, spec.demand.bundles.size()));
  if (spec.name.size() > kMaxGangNameBytes)
    return refuse(
        fmt::format("a gang's name must be at most {} bytes, got {}", kMaxGangNameBytes, spec.name.size()));
  if (spec.get_or_create && spec.name.empty()) return refuse("get_or_create requires a name");
  for (const Resources& bundle : spec.demand.bundles) {
    if (auto ok = check_request(bundle); !ok) return ok.error();
  }
  return {};
}

}  // namespace

const char* to_string(GangPhase phase) {
  constexpr const char* kNames[] = {"waiting", "placed", "leaving"};
  return kNames[static_cast<int>(phase)];
}

const GangRecord* ControlStore::gang(GangId id) const {
  auto at = gangs_.find(id);
  return at == gangs_.end() ? nullptr : &at->second;
}

GangId ControlStore::named_gang(const std::string& name) const {
  auto at = gang_names_.find(name);
  return at == gang_names_.end() ? GangId{} : at->second;
}

std::string ControlStore::queue_reason(GangId id) const {
  return scheduler_.reason(id, describe_requester(*this, scheduler_.ahead_of(id)));
}

Demand ControlStore::demand_of(const GangRecord& record) const {
  Demand demand = record.spec->demand;
  demand.submitted = record.submitted;
  demand.login = login_of(user_of(record.job));
  demand.is_job = static_cast<bool>(job_of_gang(demand.id));
  return demand;
}

GangState ControlStore::state_of(const GangRecord& record) const {
  GangId id = record.spec->demand.id;
  GangState state{id, record.phase, record.epoch, {}, {}, nullptr};
  for (const Part& part : *placement_.bundles().parts(id)) {
    const NodeRecord* there = node(part.node);  // It is null if it was lost during the gang's eviction.
    state.nodes.push_back(there == nullptr ? to_string(part.node) : there->info.name);
  }
  if (record.phase == GangPhase::leaving) state.waiting = record.eviction.why;
  if (record.phase != GangPhase::waiting) return state;
  if (!record.infeasible || !knows_nodes()) {
    state.reason = nodes_.empty() ? WaitReason::new_nodes : scheduler_.wait_reason(id);
    state.waiting = nodes_.empty() ? "no node has joined yet" : queue_reason(id);
    return state;
  }
  std::size_t count = record.spec->demand.bundles.size();
  const std::string& level = record.spec->demand.topology.required;
  std::string within = level.empty() ? "" : ", within one " + level;
  within += filter_of(*record.spec).describe();
  state.reason = record.may_be ? WaitReason::new_nodes : WaitReason::infeasible;
  if (record.may_be) {
    state.waiting = "waiting for new nodes with capacity for ";
    if (count > 1) state.waiting += std::to_string(count) + " times ";
    state.waiting += record.spec->demand.bundles.front().describe() + within;
    return state;
  }
  state.waiting = "no node in the cluster can ever fit ";
  if (count > 1)
    state.waiting = fmt::format("the cluster can never fit {} bundles together, each of ", count);
  state.waiting += record.spec->demand.bundles.front().describe() + within;
  if (!level.empty() && std::none_of(nodes_.begin(), nodes_.end(), [&](const auto& entry) {
        return entry.second.phase != NodePhase::dead &&
               !label_value(entry.second.info.resources, level).empty();
      }))
    state.waiting += fmt::format("; no node was started with --label {}=NAME", level);
  state.failure = std::make_shared<Error>(ErrorKind::infeasible, state.waiting);
  return state;
}

void ControlStore::on(GangCreate& e, Actions& out) {
  auto refuse = [&](ErrorKind kind, std::string why) {
    reply(e.request, Error(kind, std::move(why)), turn_, out);
  };
  const GangSpec& spec = *e.spec;
  GangId id = spec.demand.id;
  auto from = processes_.find(e.session);
  if (from == processes_.end() || from->second.ending)
    return refuse(ErrorKind::cancelled, "the session's process has exited");
  if (spawner_of(id) != e.session)
    return refuse(ErrorKind::invalid_argument, "the gang id does not belong to this session");
  if (const GangRecord* known = gang(id)) return reply(e.request, state_of(*known), turn_, out);
  if (actor({id.value}) != nullptr)
    return refuse(ErrorKind::already_exists, "the gang ID is taken by an actor");
  if (auto ok = check_gang_spec(spec); !ok) return reply(e.request, ok.error(), turn_, out);
  if (auto ok = scheduler_.check_demand(spec.demand); !ok) return reply(e.request, ok.error(), turn_, out);
  if (GangId taken = spec.name.empty() ? GangId{} : named_gang(spec.full_name())) {
    if (spec.get_or_create) return reply(e.request, state_of(gangs_.at(taken)), turn_, out);
    return refuse(ErrorKind::already_exists, fmt::format("a gang named {} already exists", spec.name));
  }
  if (spec.owner && !spec.detached) {
    const ActorRecord* owner = actor(spec.owner);
    if (owner == nullptr || owner->process != e.session || owner->ending || owner->phase == ActorPhase::dead)
      return refuse(ErrorKind::cancelled, fmt::format("its owner {} has exited", to_string(spec.owner)));
  }
  GangRecord& record = gangs_[id];
  record.spec = e.spec;
  record.job = from->second.job;
  record.submitted = now_;
  record.infeasible = true;  // It has not been judged yet.
  if (!spec.name.empty()) gang_names_[spec.full_name()] = id;
  placement_.add_gang(id, spec.demand.bundles);
  judge_new(record, out);
  persist(Table::gangs, id.value, out);
  settle_gangs(out);
  reply(e.request, state_of(record), turn_, out);
}

void ControlStore::on(GangAwait& e, Actions& out) {
  auto at = gangs_.find(e.gang);
  if (at == gangs_.end() || at->second.removed) {
    reply(e.request, Error(ErrorKind::not_found, "the gang was removed, or its owner exited"), turn_, out);
    return;
  }
  if (e.now) return reply(e.request, state_of(at->second), 0, out);
  at->second.waiters.push_back({e.request, e.session, e.after});
  announce(at->second, out);
}

void ControlStore::announce(GangRecord& record, Actions& out) {
  std::erase_if(record.waiters, [&](const GangRecord::Waiter& waiter) {
    bool is_placed = record.phase == GangPhase::placed && record.epoch > waiter.after;
    if (!is_placed && !(record.infeasible && !record.may_be && knows_nodes())) return false;
    reply(waiter.request, state_of(record), turn_, out);
    return true;
  });
}

void ControlStore::on(GangRemove& e, Actions& out) {
  if (!job_of_gang(e.gang)) remove_gang(e.gang, "its gang was removed", out);
  reply(e.request, Done{"gang " + to_string(ActorId{e.gang.value})}, turn_, out);
}

// Terminates the gang's actors. Its resources are released when they have exited.
void ControlStore::remove_gang(GangId id, const std::string& why, Actions& out) {
  auto at = gangs_.find(id);
  if (at == gangs_.end() || at->second.removed) return;
  GangRecord& record = at->second;
  record.removed = true;
  if (!record.spec->name.empty() && !job_of_gang(id)) gang_names_.erase(record.spec->full_name());
  persist(Table::gangs, id.value, out);
  placement_.close_gang(id);
  for (const GangRecord::Waiter& waiter : std::exchange(record.waiters, {}))
    reply(waiter.request, Error(ErrorKind::cancelled, why), turn_, out);
  record.actors.each([&](ActorRecord& member) {
    if (!member.spec->seat.elsewhere)
      doomed_.push_back({member.spec->actor, failure(ErrorKind::cancelled, why, member)});
    else if (member.node)
      move_out(member, why, out);
  });
  gang_left(id, out);
}

void ControlStore::remove_gangs_of(ProcessId process, ActorId owner, const std::string& why, Actions& out) {
  std::vector<GangId> all;
  for (auto at = gangs_.lower_bound(GangId{process.value << kActorCounterBits});
       at != gangs_.end() && spawner_of(at->first) == process; ++at) {
    if (!at->second.spec->detached && (!owner || at->second.spec->owner == owner)) all.push_back(at->first);
  }
  for (GangId id : all) remove_gang(id, why, out);
}

void ControlStore::on(SetQueues& e, Actions& out) {
  if (auto ok = check_queues(e.tree); !ok) return reply(e.request, ok.error(), 0, out);
  queues_ = std::move(e.tree);
  scheduler_.configure(*queues_, now_);
  apply_new_bindings();
  move_actors_into_queues();
  apply_new_time_limits();
  bound_waiting_jobs(out);
  persist(Table::gangs, 0, out);
  reply(e.request, Done{"queues"}, turn_, out);
}

void ControlStore::on(SetInstance& e, Actions& out) {
  if (e.instance && e.instance->phase >= InstancePhase::ending)
    give_up_on_node(e.instance->name, "its machine has ended");
  if (e.instance)
    instances_.insert_or_assign(e.number, std::move(*e.instance));
  else
    instances_.erase(e.number);
  persist(Table::instances, e.number, out);
  reply(e.request, Done{"instance"}, turn_, out);
}

}  // namespace troupe::gcs
