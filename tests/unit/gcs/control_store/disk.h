// What a store would hold after the batches of a control store: lets a test restart the head.
#pragma once

#include <map>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

class Disk {
 public:
  void write(const ControlStore& core, const Actions& actions) {
    for (const Action& action : actions) {
      if (const auto* persist = std::get_if<Persist>(&action.what)) write(core, *persist);
    }
  }

  Snapshot snapshot() const {
    Snapshot all;
    for (const auto& [id, node] : nodes_) all.nodes.push_back(node);
    for (const auto& [id, job] : jobs_) all.jobs.push_back(job);
    for (const auto& [id, actor] : actors_) all.actors.push_back(actor);
    for (const auto& [id, gang] : gangs_) all.gangs.push_back(gang);
    for (int i = 0; i < kCounters; ++i) all.counters[i] = counters_[i];
    return all;
  }
  // What becomes of records that nobody looks after, or that somebody puts back by hand.
  template <class Random>
  void damage(Random& random) {
    auto one_in = [&](std::uint64_t n) { return random() % n == 0; };
    std::erase_if(nodes_, [&](const auto&) { return one_in(4); });
    std::erase_if(jobs_, [&](const auto&) { return one_in(4); });
    std::erase_if(actors_, [&](const auto&) { return one_in(8); });
    std::erase_if(gangs_, [&](const auto&) { return one_in(4); });
    const StoredActor* other = nullptr;
    for (auto& [id, actor] : actors_) {
      if (other != nullptr && one_in(4)) {
        auto spec = std::make_shared<ActorSpec>(*actor.spec);
        spec->name = other->spec->name;
        spec->owner = one_in(2) ? other->spec->actor : ActorId{};
        actor.spec = spec;
      }
      if (other != nullptr && one_in(8)) actor.node = other->node, actor.process = other->process;
      if (other != nullptr && one_in(8)) actor.gpus = other->gpus;
      if (one_in(8)) actor.node = {}, actor.process = {};
      other = &actor;
    }
  }
  void erase(ActorId actor) { actors_.erase(actor.value); }
  std::size_t actors() const { return actors_.size(); }

 private:
  void write(const ControlStore& core, const Persist& what) {
    switch (what.table) {
      case Table::nodes:
        nodes_.erase(what.id);
        if (const NodeRecord* r = core.node({what.id})) {
          nodes_[what.id] = {{what.id}, r->info, r->phase != NodePhase::dead, r->joined, r->reason};
        }
        break;
      case Table::jobs:
        jobs_.erase(what.id);
        if (const JobRecord* r = core.job({what.id})) {
          jobs_[what.id] = {r->info, r->driver, r->ended, r->started_at, r->ended_at, r->reason};
        }
        break;
      case Table::actors:
        actors_.erase(what.id);
        if (const ActorRecord* r = core.actor({what.id})) {
          actors_[what.id] = {r->spec, r->job,      r->incarnation, r->phase,     r->node, r->process,
                              r->gpus, r->restarts, r->failure,     r->served,    r->home, r->history,
                              r->heir, r->bundle,   r->is_stopped,  r->resumed_as};
          StoredActor& stored = actors_[what.id];
          stored.next_spec = r->next_spec;
          if (const Upgrade* upgrade = r->upgrade.get()) {
            stored.upgrade = {upgrade->from,      upgrade->to,      upgrade->consent,  upgrade->is_trial,
                              upgrade->from_spec, upgrade->to_spec, upgrade->from_home};
          }
        }
        break;
      case Table::counters:
        counters_[what.id] = core.counter(static_cast<Counter>(what.id));
        break;
      case Table::gangs:
        gangs_.erase(what.id);
        if (const GangRecord* r = core.gang({what.id})) {
          gangs_[what.id] = {
              r->spec,    r->job, r->epoch, r->submitted, *core.placement().bundles().parts({what.id}),
              r->removed, {}};
        }
        break;
      default:  // These tests have no instances and no batch jobs.
        break;
    }
  }

  std::map<std::uint64_t, StoredNode> nodes_;
  std::map<std::uint64_t, StoredJob> jobs_;
  std::map<std::uint64_t, StoredActor> actors_;
  std::map<std::uint64_t, StoredGang> gangs_;
  std::uint64_t counters_[kCounters] = {};
};

}  // namespace troupe::gcs
