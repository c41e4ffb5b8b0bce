#include "actors/api/workers/assignment.h"

#include <algorithm>
#include <map>

namespace troupe::detail {

void Assignment::insert(WorkItem& item, WorkItem* before, WorkItem* after, std::int64_t now) {
  item.since = now;
  item.before = before;
  item.after = after;
  (before != nullptr ? before->after : first_) = &item;
  (after != nullptr ? after->before : last_) = &item;
  ++waiting_;
  preferring_ += item.node != 0 ? 1 : 0;
}

void Assignment::add_consumer(WorkItem& item, std::int64_t now) {
  insert(item, first_overtaken_ != nullptr ? first_overtaken_->before : last_, first_overtaken_, now);
  newest_consumer_ = &item;
  if (first_overtaken_ == nullptr || ++overtakes_ < kMaxOvertakes) return;
  first_overtaken_ = first_overtaken_->after;
  overtakes_ = 0;
}

void Assignment::bounce(WorkItem& item, std::int64_t now) {
  item.alone = true;
  item.kind->ns.store(std::max(item.kind->ns.load(std::memory_order_relaxed), 2 * kAhead),
                      std::memory_order_relaxed);
  put_back(item, now);
}

void Assignment::take_out(WorkItem& item) {
  if (&item == first_overtaken_) {
    first_overtaken_ = item.after;
    overtakes_ = 0;
  }
  if (&item == newest_consumer_) newest_consumer_ = nullptr;
  (item.before != nullptr ? item.before->after : first_) = item.after;
  (item.after != nullptr ? item.after->before : last_) = item.before;
  --waiting_;
  preferring_ -= item.node != 0 ? 1 : 0;
}

WorkItem* Assignment::take_first() {
  WorkItem* item = first_;
  if (item != nullptr) take_out(*item);
  return item;
}

void Assignment::become(PlanMember& member, PlanMember::Where where) {
  if (member.where == where) return;
  if (member.where != PlanMember::away) std::erase(member.where == PlanMember::idle ? idle_ : busy_, &member);
  member.where = where;
  if (where != PlanMember::away) (where == PlanMember::idle ? idle_ : busy_).push_back(&member);
}

void Assignment::joined(PlanMember& member, std::int64_t now) {
  --asked_;
  ++members_;
  member.last = now;
  become(member, member.pieces > 0 ? PlanMember::busy : PlanMember::idle);
}

void Assignment::left(PlanMember& member) {
  if (member.where == PlanMember::away) return;
  --members_;
  become(member, PlanMember::away);
}

void Assignment::ended(PlanMember& member, WorkItem& item, std::int64_t now, bool good) {
  // A piece starts when the member's previous piece has finished.
  std::int64_t took = std::max<std::int64_t>(now - std::max(member.last, item.since), 1);
  std::int64_t known = item.kind->ns.load(std::memory_order_relaxed);
  // The estimate rises quickly and falls slowly, because an underestimate delays the pieces behind it.
  // But tiny pieces finish in batches, whose first piece seems to have taken the time of all.
  constexpr int kQuickly = 2, kSlowly = 64;
  int rise = item.expected < kTiny ? std::clamp(member.pieces, kQuickly, kSlowly) : kQuickly;
  if (good) {
    item.kind->ns.store(
        known == 0 ? std::max(took, kAhead) : known + (took - known) / (took > known ? rise : kSlowly),
        std::memory_order_relaxed);
  }
  member.last = now;
  member.expected -= item.expected;
  if (item.alone) member.reserved = false;
  full_ = false;
  if (--member.pieces == 0 && member.where == PlanMember::busy) become(member, PlanMember::idle);
}

Assignment::Turn Assignment::give(WorkItem& item, PlanMember& member, std::int64_t now) {
  take_out(item);
  return assign(item, member, now);
}

// The piece starts when its predecessor has finished, so the present time does not matter.
PlanMember* Assignment::add_to_busy_member(WorkItem& item) {
  std::int64_t ns = item.kind->ns.load(std::memory_order_relaxed);
  bool is_tiny = ns != 0 && ns < kTiny;
  if (!is_tiny || item.alone || item.node != 0 || first_ != nullptr || lent_ > 0) return nullptr;
  PlanMember* member = with_capacity(ns, kWake);
  return member != nullptr ? assign(item, *member, member->last).member : nullptr;
}

Assignment::Turn Assignment::assign(WorkItem& item, PlanMember& member, std::int64_t now) {
  std::int64_t ns = item.kind->ns.load(std::memory_order_relaxed);
  item.since = now;
  item.expected = ns != 0 ? ns : kAhead;
  member.expected += item.expected;
  member.reserved |= item.alone;
  ++member.pieces;
  if (member.where == PlanMember::idle) {
    member.last = now;
    become(member, PlanMember::busy);
  }
  return {&item, &member};
}

PlanMember* Assignment::with_capacity(std::int64_t ns, std::int64_t max, std::uint64_t node) {
  for (std::size_t tries = busy_.size(); tries > 0; --tries) {
    PlanMember* member = busy_[turn_ % busy_.size()];
    if (!member->reserved && !member->leaving && member->pieces < kMaxAhead && member->expected + ns <= max &&
        (node == 0 || member->node == node))
      return member;
    ++turn_;
  }
  return nullptr;
}

std::optional<Assignment::Turn> Assignment::next_beside_input(std::int64_t now, std::size_t look_ahead) {
  for (WorkItem* item = first_; item != nullptr && !idle_.empty() && look_ahead-- > 0; item = item->after) {
    auto is_beside = [item](const PlanMember* member) {
      return item->node != 0 && member->node == item->node;
    };
    if (auto idle = std::find_if(idle_.rbegin(), idle_.rend(), is_beside); idle != idle_.rend())
      return give(*item, **idle, now);
    if (item->node == 0) break;  // It would otherwise be overtaken forever.
  }
  if (first_ == nullptr) return std::nullopt;
  std::int64_t ns = first_->kind->ns.load(std::memory_order_relaxed);
  bool joins = first_->node != 0 && !first_->alone && ns != 0 && !full_;
  PlanMember* busy = joins ? with_capacity(ns, kAhead, first_->node) : nullptr;
  return busy != nullptr ? std::optional(give(*first_, *busy, now)) : std::nullopt;
}

WorkItem* Assignment::first_not_held(std::int64_t now, std::size_t look_ahead) const {
  if (preferring_ == 0) return first_;
  std::map<std::uint64_t, int> held;
  for (WorkItem* item = first_; item != nullptr && look_ahead-- > 0; item = item->after) {
    if (item->node == 0 || held[item->node]++ >= node_capacity_.expected(item->node, now)) return item;
  }
  return nullptr;
}

std::uint64_t Assignment::node_to_request(std::int64_t now) const {
  std::map<std::uint64_t, int> held;
  std::size_t look_ahead = kLookAhead;
  for (const WorkItem* item = first_; item != nullptr && look_ahead-- > 0; item = item->after) {
    if (node_capacity_.free(item->node, now) > 0 && held[item->node]++ >= node_capacity_.starting(item->node))
      return item->node;
  }
  return 0;
}

std::optional<Assignment::Turn> Assignment::next(std::int64_t now, std::size_t look_ahead) {
  if (first_ == nullptr) return std::nullopt;
  WorkItem* item = first_;
  if (preferring_ > 0) [[unlikely]] {
    if (auto turn = next_beside_input(now, look_ahead)) return turn;
    item = first_not_held(now, look_ahead);
    if (item == nullptr) return std::nullopt;
  }
  std::int64_t ns = item->kind->ns.load(std::memory_order_relaxed);
  bool joins = !item->alone && ns != 0;
  PlanMember* member = joins && ns < kTiny ? with_capacity(ns, kWake) : nullptr;
  if (member == nullptr && !idle_.empty()) member = idle_.back();
  if (member == nullptr && joins && !full_) {
    member = with_capacity(ns, kAhead);
    full_ = member == nullptr;
  }
  if (member == nullptr) return std::nullopt;
  return give(*item, *member, now);
}

std::size_t Assignment::to_request(std::int64_t now) const {
  std::size_t have = members_ + asked_;
  if (rules_.fixed) return rules_.max - std::min(have, rules_.max);
  if (have >= rules_.max || asked_ >= std::min(waiting_, std::max(kInitialRequests, members_))) return 0;
  const WorkItem* item = first_not_held(now);
  if (item == nullptr) return 0;
  std::int64_t ns = std::min(item->kind->ns.load(std::memory_order_relaxed), kWorthAMember),
               age = now - item->since;
  if (age < rules_.timeout) return 0;
  // Small pieces finish before another process could start, unless they turn out to be large.
  auto here = static_cast<std::int64_t>(members_) + (lent_ > 0 ? 1 : 0);
  if (here > 0 && ns != 0 && static_cast<std::int64_t>(waiting_) * ns / here < kWorthAMember &&
      age < kWorthAMember)
    return 0;
  return 1;
}

PlanMember* Assignment::to_release(std::int64_t now, bool others_wait) const {
  if (rules_.fixed || idle_.empty()) return nullptr;
  if (!others_wait && now - idle_.front()->last < rules_.rest) return nullptr;
  return idle_.front();
}

}  // namespace troupe::detail
