#include "gcs/control_store/nested_reservations.h"

#include <utility>

namespace troupe::gcs {

NestedReservations::Lender& NestedReservations::entry_of(const ActorRecord& lender) {
  return lenders_.try_emplace(lender.spec->actor, Lender{NodeSlots(lender.spec->resources, lender.gpus)})
      .first->second;
}

NestedReservations::Lender* NestedReservations::lender_of(const ActorRecord& borrower) {
  auto found = lenders_.find(borrower.lender);
  bool is_current = found != lenders_.end() && found->second.borrowers.contains(borrower.spec->actor);
  return is_current ? &found->second : nullptr;
}

void NestedReservations::wait(const ActorRecord& actor, const ActorRecord& lender) {
  if (!lender.spec->resources.covers(actor.spec->resources)) return;
  entry_of(lender).waiting[actor.spec->resources.all()].insert_or_assign(actor.spec->actor, actor.spec);
  changed_.insert(lender.spec->actor);
}

std::vector<NestedReservations::Loan> NestedReservations::settle(
    const std::function<bool(ActorId actor, ActorId lender)>& may_borrow) {
  std::vector<Loan> loans;
  for (ActorId id : std::exchange(changed_, {})) {
    Lender& lender = lenders_.at(id);
    for (auto& [shape, line] : lender.waiting) {
      for (auto next = line.begin(); next != line.end(); next = line.erase(next)) {
        const auto& [actor, spec] = *next;
        if (!may_borrow(actor, id)) continue;
        if (!lender.slots.fits(spec->resources)) break;
        loans.push_back({actor, id, lender.slots.take(spec->resources)});
        lender.borrowers.insert(actor);
      }
    }
    std::erase_if(lender.waiting, [](const auto& entry) { return entry.second.empty(); });
  }
  return loans;
}

// The borrowers may hold more CPUs than the lender has, because waiting ones have lent theirs.
bool NestedReservations::claim(const ActorSpec& borrower, const GpuSlots& gpus, const ActorRecord& lender) {
  Lender& entry = entry_of(lender);
  Resources without_cpus = borrower.resources;
  without_cpus.set_units("cpu", 0);
  if (!entry.slots.claim(without_cpus, gpus)) return false;
  entry.slots.take_cpu_back(borrower.resources.units("cpu"));
  entry.borrowers.insert(borrower.actor);
  return true;
}

void NestedReservations::give_back(const ActorRecord& borrower) {
  Lender* lender = lender_of(borrower);
  if (lender == nullptr) return;
  lender->slots.give_back(borrower.spec->resources, borrower.gpus);
  lender->borrowers.erase(borrower.spec->actor);
  changed_.insert(borrower.lender);
}

void NestedReservations::lend_cpu(const ActorRecord& borrower, bool lends) {
  Lender* lender = lender_of(borrower);
  if (lender == nullptr) return;
  std::int64_t cpus = borrower.spec->resources.units("cpu");
  if (lends)
    lender->slots.lend_cpu(cpus);
  else
    lender->slots.take_cpu_back(cpus);
  changed_.insert(borrower.lender);
}

std::set<ActorId> NestedReservations::end(ActorId lender) {
  changed_.erase(lender);
  auto entry = lenders_.extract(lender);
  return entry ? std::move(entry.mapped().borrowers) : std::set<ActorId>();
}

}  // namespace troupe::gcs
