// Shares resources between jobs: waiting actors lend their CPUs, and jobs give way to each other.
#include <algorithm>
#include <map>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

void ControlStore::on(Lend& e, Actions&) {
  auto at = actors_.find(e.actor);
  if (at == actors_.end() || at->second.process != e.session || at->second.phase != ActorPhase::alive) return;
  lend(at->second, e.on);
}

void ControlStore::lend(ActorRecord& record, bool on) {
  if (record.lends == on || !record.node) return;
  record.lends = on;
  std::int64_t cpus = record.spec->resources.units("cpu");
  GangId gang = record.spec->seat.gang;
  if (record.bundle != kAnyBundle && on)
    placement_.lend_cpu(gang, record.bundle, cpus);
  else if (record.bundle != kAnyBundle)
    placement_.take_cpu_back(gang, record.bundle, cpus);
  else if (on)
    placement_.lend_cpu(record.node, cpus);
  else
    placement_.take_cpu_back(record.node, cpus);
}

bool ControlStore::can_sleep(const ActorRecord& record) const {
  const ActorSpec& spec = *record.spec;
  bool keeps = spec.durability && spec.durability->place != Durability::Place::node;
  if (!spec.detached || !keeps || spec.max_restarts == 0) return false;
  if (!spec.resources.empty() || !record.children.empty()) return false;
  if (processes_.count(record.spawner()) != 0) return false;  // A live spawner is notified implicitly.
  auto asked = waiters_.find(spec.actor);
  return asked == waiters_.end() ||
         std::all_of(asked->second.begin(), asked->second.end(), [](const Waiter& one) { return one.over; });
}

// Returns the gang of the job's actors, or null if they are in no queue.
const GangRecord* ControlStore::gang_of(const JobRecord& job) const {
  const GangRecord* found = nullptr;
  (void)job.actors.any([&](const ActorRecord& record) {
    found = gang(record.spec->seat.gang);
    return found != nullptr;
  });
  return found;
}

// Returns each queue's current share and the share to which its weight entitles it.
std::map<std::string, ControlStore::Standing> ControlStore::standings() const {
  std::map<std::string, Standing> all;
  std::map<std::string, double> weights;  // The total weight of each queue's children.
  auto queues = scheduler_.queues();
  for (const QueueView& queue : queues) weights[queue.parent] += queue.weight;
  for (const QueueView& queue : queues) {
    auto parent = all.find(queue.parent);
    double above = parent == all.end() ? 1 : parent->second.due;
    all[queue.name] = {queue.share, above * queue.weight / weights[queue.parent]};
  }
  return all;
}

bool ControlStore::should_give_way(JobId id) const {
  if (placement_.waiting() == 0) return false;
  auto leases_of = [](const JobRecord& job) {
    std::uint32_t leases = 0;
    for (const auto& [node, there] : job.nodes) leases += there.leases;
    return leases;
  };
  auto self = jobs_.find(id);
  if (self == jobs_.end()) return false;
  std::uint32_t own = leases_of(self->second);
  if (own == 0) return false;
  const GangRecord* own_gang = gang_of(self->second);
  auto queues = own_gang == nullptr ? std::map<std::string, Standing>() : standings();
  for (const auto& [other, job] : jobs_) {
    std::uint32_t leases = leases_of(job);
    if (other == id || leases >= job.live) continue;
    const GangRecord* gang = own_gang == nullptr ? nullptr : gang_of(job);
    bool has_less = leases + 2 <= own || leases == 0;
    if (gang != nullptr && gang->spec->demand.queue != own_gang->spec->demand.queue) {
      // Compares the weighted shares that the queues would have if one actor moved between them.
      const Standing &here = queues[own_gang->spec->demand.queue], &there = queues[gang->spec->demand.queue];
      double one = here.share / own;
      has_less = (here.share - one) * there.due >= (there.share + one) * here.due;
    }
    if (!has_less) continue;
    // Unplaced actors that are backing off or are infeasible do not count.
    if (job.actors.any([&](const ActorRecord& record) {
          return placement_.waits(record.spec->actor) && !placement_.needs_another_node(record.spec->actor);
        }))
      return true;
  }
  return false;
}

}  // namespace troupe::gcs
