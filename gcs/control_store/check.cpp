// Invariants of the control store; tests call check() after every event.
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

std::string ControlStore::check_gangs(const std::map<GangId, std::uint32_t>& members) const {
  if (std::string bad = scheduler_.check(); !bad.empty()) return bad;
  for (const auto& [id, record] : gangs_) {
    auto who = [&] { return "gang " + to_string(ActorId{id.value}) + ": "; };
    bool has_parts = !placement_.bundles().parts(id)->empty();
    if (has_parts != (record.phase != GangPhase::waiting))
      return who() + "its reservations do not match its phase";
    auto live = members.find(id);
    if (placement_.bundles().live(id) != (live == members.end() ? 0 : live->second))
      return who() + "its actors are miscounted";
    if (job_of_gang(id)) {
      if (!record.removed && batch_job_of(id) == nullptr) return who() + "has no job";
      continue;
    }
    if (!record.removed && !record.spec->name.empty() && named_gang(record.spec->full_name()) != id)
      return who() + "is not found by its name";
    if (record.removed && record.actors.empty() && placement_.bundles().live(id) == 0)
      return who() + "was removed and is kept";
    bool must_go = record.phase == GangPhase::leaving && placement_.bundles().live(id) == 0;
    if (must_go && !record.removed) return who() + "was vacated but is not marked as removed";
  }
  return {};
}

std::string ControlStore::check() const {
  if (std::string bad = placement_.check(); !bad.empty()) return bad;
  if (std::string bad = batch_.check(); !bad.empty()) return bad;
  for (const auto& [id, job] : batch_.jobs()) {
    const GangRecord* record = gang(job.gang);
    if (job.gang && (record == nullptr || job.is_running() == (record->phase == GangPhase::waiting)))
      return "job " + to_string(id) + ": its gang does not match its state";
  }
  std::uint64_t counts[5] = {};
  std::map<NodeId, std::uint32_t> live;
  std::map<std::pair<JobId, NodeId>, std::uint32_t> leases;
  std::map<NodeId, Resources> used;
  std::map<JobId, std::uint32_t> heirs;
  std::map<GangId, std::uint32_t> members;
  for (const auto& [id, record] : actors_) {
    auto who = [&] { return "actor " + to_string(id) + ": "; };
    ++counts[static_cast<int>(record.phase)];
    if (record.heir) ++heirs[record.heir];
    if (record.upgrade) ++heirs[record.upgrade->from];
    if (record.upgrade) ++heirs[record.upgrade->to];
    if (record.is_stopped && !record.in_job.linked) ++heirs[record.job];
    if (record.is_stopped != stopped_.contains({record.spec->full_name(), id}))
      return who() + "is misplaced in the index of stopped actors";
    if (record.is_stopped && record.phase != ActorPhase::dead) return who() + "is stopped but not dead";
    if (record.next_spec && !record.node) return who() + "has not taken its next options";
    if (record.spec->follows_owner && record.phase != ActorPhase::dead &&
        std::ranges::count(followers_of(record.spec->owner), id) == 0)
      return who() + "is missing among the followers of its owner";
    if (record.heir && !record.node && record.phase != ActorPhase::dead) return who() + "waits for its heir";
    bool running = record.phase == ActorPhase::starting || record.phase == ActorPhase::alive;
    if (running && !record.node) return who() + "runs nowhere";
    if (running && record.ending) return who() + "runs although it was destroyed";
    if (record.phase == ActorPhase::pending && record.node) return who() + "is pending with a lease";
    bool queued = placement_.waits(id);
    if (queued && (record.node || running || record.phase == ActorPhase::dead))
      return who() + "waits for a second lease";
    bool backs_off = record.phase == ActorPhase::restarting && record.wake_at != 0;
    bool waits =
        record.phase == ActorPhase::pending || (record.phase == ActorPhase::restarting && !record.node);
    if (waits && !queued && !backs_off) return who() + "waits for nothing";
    bool is_beyond = queued && gang(record.spec->seat.gang) != nullptr && record.spec->seat.elsewhere &&
                     record.spec->node.empty() && record.home.empty() && !record.spec->resources.empty();
    if (is_beyond && !ending_ && !record.queued) return who() + "waits but is not queued for scheduling";
    if (record.infeasible && !queued) return who() + "is infeasible but does not wait";
    if (backs_off && wakes_.count({record.wake_at, id}) == 0) return who() + "has lost its backoff timer";
    if (record.phase != ActorPhase::dead && !record.spec->name.empty() &&
        named(record.spec->full_name()) != id) {
      return who() + "has lost its name";
    }
    if (record.phase == ActorPhase::dead && !record.children.empty())
      return who() + "is dead and has children";
    if (record.phase != ActorPhase::dead && !record.spec->detached && !record.in_owner.linked)
      return who() + "has no owner";
    if (record.in_job.linked == (record.phase == ActorPhase::dead && !record.node))
      return who() + "is in the wrong list of its job";
    if (!record.node) continue;
    const ProcessRecord* process = this->process(record.process);
    if (process == nullptr || process->node != record.node || process->job != record.job) {
      return who() + "its process is not there";
    }
    ++leases[{record.job, record.node}];
    if (record.bundle != kAnyBundle) {
      const Part* part = placement_.bundles().part(record.spec->seat.gang, record.bundle);
      if (part == nullptr || part->node != record.node) return who() + "its bundle is not there";
      ++members[record.spec->seat.gang];
      continue;
    }
    if (!record.own_resources().empty() && allocation(id.value) == nullptr) return who() + "is not accounted";
    ++live[record.node];
    Resources held = record.own_resources();
    if (record.lends) held.set_units("cpu", 0);
    used[record.node].add(held);
  }
  if (std::string bad = check_gangs(members); !bad.empty()) return bad;
  for (const auto& [id, record] : gangs_) {
    const std::vector<Part>& parts = *placement_.bundles().parts(id);
    for (std::size_t i = 0; i < parts.size(); ++i) {
      ++live[parts[i].node];
      used[parts[i].node].add(record.spec->demand.bundles[i]);
    }
  }
  for (int i = 0; i < 5; ++i) {
    if (counts[i] != counts_[i]) return "the count of phases is wrong";
  }
  for (const auto& [name, id] : names_) {
    const ActorRecord* holder = actor(id);
    if (holder == nullptr || holder->phase == ActorPhase::dead)
      return "name " + name + " belongs to a dead actor";
  }
  for (const auto& [id, node] : nodes_) {
    if (node.phase == NodePhase::dead) {
      if (!node.processes.empty() || !node.jobs.empty()) return "a dead node has processes";
      continue;
    }
    for (JobId job : node.jobs) {
      if (jobs_.count(job) == 0) return "node " + to_string(id) + " names a job that is forgotten";
    }
    if (placement_.live(id) != live[id]) return "node " + to_string(id) + ": leases and placement differ";
    Resources all = placement_.node(id)->free();
    all.add(used[id]);
    all.set_units("cpu", all.units("cpu") - placement_.node(id)->owed_cpu());
    all.set_units("gpu", all.units("gpu") - placement_.node(id)->held_out_of_service());
    if (all != placement_.node(id)->total()) return "node " + to_string(id) + ": resources do not add up";
  }
  for (const auto& [id, job] : jobs_) {
    for (const auto& [node, there] : job.nodes) {
      if (there.leases != leases[{id, node}]) return "job " + to_string(id) + ": leases are miscounted";
      if (there.light && process(there.light) == nullptr)
        return "job " + to_string(id) + ": its worker is gone";
    }
    if (job.heirs != heirs[id]) return "job " + to_string(id) + ": what it inherits is miscounted";
    if (job.ended && process(job.driver) != nullptr)
      return "job " + to_string(id) + " ended but its driver is kept";
  }
  auto is_forgettable = [&](NodeId id) { return !nodes_.at(id).awaits_repair(); };
  if (dead_actors_.size() > options_.dead_actors || dead_jobs_.size() > options_.dead_jobs ||
      std::ranges::count_if(dead_nodes_, is_forgettable) > static_cast<std::ptrdiff_t>(options_.dead_nodes)) {
    return "too many records of finished actors, jobs and nodes";
  }
  return {};
}

}  // namespace troupe::gcs
