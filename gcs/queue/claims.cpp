// Compares the claims of waiting and running work, for reservations that are returned voluntarily.
#include <algorithm>

#include "gcs/queue/awaited_work.h"
#include "gcs/queue/limit_budget.h"
#include "gcs/queue/scheduler_state.h"

namespace troupe::gcs {
namespace {

// Returns the share of the cluster to which the weights entitle a queue.
double due_share(const queue::Shares& shares, std::size_t queue) {
  double due = 1;
  for (; queue != 0; queue = shares.parent(queue)) {
    double weights = 0;
    for (std::size_t sibling : shares.below(shares.parent(queue))) weights += shares.queue(sibling).weight;
    due *= shares.queue(queue).weight / weights;
  }
  return due;
}

}  // namespace

std::vector<Scheduler::LineHead> Scheduler::line_heads(const std::function<bool(GangId)>& counts) const {
  std::vector<LineHead> heads;
  for (const queue::Gang* gang : state_->lines.heads(counts))
    if (gang->shape->impossible != state_->cluster) heads.push_back({gang->demand.id, &gang->shape->filter});
  return heads;
}

Precedence Scheduler::precedence(const QueueShare& waiting, const QueueShare& running) const {
  queue::Shares& shares = state_->shares;
  std::size_t there = shares.find(waiting.queue), here = shares.find(running.queue);
  queue::Amounts need = shares.amounts(waiting.amount), held = shares.amounts(running.amount);
  if (shares.beyond_limit({there}, need)) {
    bool shares_limit = shares.beyond_limit({shares.common_ancestor(there, here)}, need);
    if (!shares_limit || shares.beyond_limit({there}, need, true)) return Precedence::running;
  }
  if (there == here) return Precedence::same_queue;
  if (shares.is_guaranteed(here, held)) return Precedence::running;
  if (shares.within_quota(there, need)) return Precedence::waiting;
  double moved = shares.dominant(held);
  bool is_fairer = (shares.share(here) - moved) * due_share(shares, there) >=
                   (shares.share(there) + moved) * due_share(shares, here) - 1e-9;
  return is_fairer ? Precedence::waiting : Precedence::balanced;
}

bool Scheduler::is_at_limit(const QueueShare& waiting) const {
  return state_->shares.beyond_limit({state_->shares.find(waiting.queue)},
                                     state_->shares.amounts(waiting.amount));
}

std::optional<bool> Scheduler::holds_user_limit(GangId running, GangId waiting) const {
  const queue::Gang *holder = state_->find(running), *gang = state_->find(waiting);
  if (gang == nullptr) return std::nullopt;
  std::vector<queue::Shares::Excess> excesses = queue::excesses_of(*state_, *gang);
  std::erase_if(excesses, [](const queue::Shares::Excess& excess) { return !excess.is_of_user(); });
  if (excesses.empty()) return std::nullopt;
  return holder != nullptr && state_->shares.reduce(excesses, *holder);
}

LimitBudget Scheduler::limit_budget() const { return LimitBudget(state_->shares); }

}  // namespace troupe::gcs
