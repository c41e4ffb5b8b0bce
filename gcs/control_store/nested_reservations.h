// Lets a program that runs inside an actor, such as the script of a trial, place its own actors on what that
// actor has reserved. The outer actor is the *lender*, and an inner one a *borrower*. A borrower takes
// nothing from its node or its queue, because its lender already has.
//
// Owner: the control store. Thread: the owner's. Errors: none; preconditions are noted.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "gcs/control_store/records.h"
#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

class NestedReservations {
 public:
  struct Loan {
    ActorId borrower, lender;
    GpuSlots gpus;
  };

  // The actor waits elsewhere too. It has no effect if the lender could never hold the actor.
  void wait(const ActorRecord& actor, const ActorRecord& lender);
  // Grants what fits now, to the actors that `may_borrow` accepts. It forgets the others.
  std::vector<Loan> settle(const std::function<bool(ActorId actor, ActorId lender)>& may_borrow);
  // Records a loan from before a restart of the head. Returns false if the lender lacks the resources.
  bool claim(const ActorSpec& borrower, const GpuSlots& gpus, const ActorRecord& lender);

  // These two have no effect if the borrower's lender has ended.
  void give_back(const ActorRecord& borrower);
  void lend_cpu(const ActorRecord& borrower, bool lends);
  // Reports that an actor has lost its resources, and returns its borrowers.
  std::set<ActorId> end(ActorId lender);

 private:
  using Shape = std::vector<std::pair<std::string, std::int64_t>>;
  struct Lender {
    NodeSlots slots;
    std::map<Shape, std::map<ActorId, SpecPtr>> waiting = {};  // If one does not fit, none of its shape does.
    std::set<ActorId> borrowers = {};
  };
  Lender& entry_of(const ActorRecord& lender);
  Lender* lender_of(const ActorRecord& borrower);

  std::map<ActorId, Lender> lenders_;
  std::set<ActorId> changed_;  // The lenders that may be able to grant more.
};

}  // namespace troupe::gcs
