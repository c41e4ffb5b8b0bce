// Frees the resources that actors do not use: waiting actors lend their CPUs, and idle durable ones need no
// node.
#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

void ControlStore::on(Lend& e, Actions&) {
  auto at = actors_.find(e.actor);
  if (at == actors_.end() || at->second.process != e.session || at->second.phase != ActorPhase::alive) return;
  lend(at->second, e.on);
  record_loan(e.actor, e.on);
}

void ControlStore::lend(ActorRecord& record, bool on) {
  if (record.lends == on || !record.node) return;
  record.lends = on;
  if (record.lender) return nested_.lend_cpu(record, on);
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

}  // namespace troupe::gcs
