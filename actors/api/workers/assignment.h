// Which member of a crew gets which piece of work, and how many members there should be. Pure: no I/O, no
// clock.
//
// Pieces wait in one line. A free member gets the first, the one that was busy last before others, so that
// those that are not needed idle and can go. When none is free, small pieces go ahead to a member that will
// soon be: a process that has to ask for each would wait longer than it works. What is not known to be small
// goes to free members only.
//
// While a function waits, the pool of its nested functions has one more slot, which uses the waiting
// function's resources. That local slot takes the newest piece, because it is the likeliest to be awaited.
//
// Owner: Crew. Thread: its lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "troupe/detail/piece.h"

namespace troupe::detail {

struct PlanMember {
  enum Where : std::uint8_t { away, idle, busy } where = away;
  int pieces = 0;
  std::int64_t expected = 0;  // nanoseconds of work that it has
  std::int64_t last = 0;      // when it last ended a piece, or came
  bool reserved = false;      // it has a piece that is to be alone
  bool leaving = false;       // it gets no more, and goes when it has done what it has
};

struct AssignmentRules {
  std::size_t max = std::numeric_limits<std::size_t>::max();
  bool fixed = false;                 // as many as `most`, always
  std::int64_t timeout = 0;           // how long a small piece waits before another member is asked for
  std::int64_t rest = 1'000'000'000;  // how long one that idles is kept
};

class Assignment {
 public:
  static constexpr std::int64_t kAhead = 2'000'000;  // nanoseconds of work that a member may have
  static constexpr int kMaxAhead = 1024;             // pieces
  static constexpr std::int64_t kTiny = 10'000;      // nanoseconds: less than it takes to wake a process
  static constexpr std::int64_t kWake = 300'000;     // of tiny pieces, one member has so much before another
  static constexpr std::size_t kFirstAsked = 2;      // before any has come
  static constexpr std::int64_t kWorthAMember = 20'000'000;  // nanoseconds of work, for each that is there

  explicit Assignment(AssignmentRules rules) : rules_(rules) {}

  // ---- events ----
  void add(WorkItem& item, std::int64_t now);       // at the end of the line
  void put_back(WorkItem& item, std::int64_t now);  // at its front
  void asked() { ++asked_; }
  void came(PlanMember& member, std::int64_t now);  // one that was asked for
  void refused() { --asked_; }                      // it will not come
  void ended(PlanMember& member, WorkItem& item, std::int64_t now, bool good);
  void left(PlanMember& member);
  void resize(std::size_t members) { rules_.max = members; }  // Requires CrewRules::fixed.
  void lend(int change) { lent_ += change; }                  // so many functions of this process wait now

  // ---- decisions ----
  struct Turn {
    WorkItem* item;
    PlanMember* member;
  };
  // Returns the piece for a free local slot, or null. next_local() assigns it to self().
  WorkItem* local_candidate() const { return self_.pieces < lent_ ? last_ : nullptr; }
  Turn next_local(std::int64_t now) { return give(*last_, self_, now); }
  std::optional<Turn> next(std::int64_t now);
  std::size_t to_ask(std::int64_t now) const;
  // One that has idled for too long, or at all when others wait for its place; null: none.
  PlanMember* to_let_go(std::int64_t now, bool others_wait = false) const;
  // One that is to go for others' sake: an idle one at once, a busy one when it is through; null: none.
  PlanMember* retire();
  bool asks() const { return asked_ > 0; }
  bool asks_in_vain() const { return asked_ > 0 && first_ == nullptr && !rules_.fixed; }

  // The piece has come back unstarted from a busy member. Pieces of its kind go to idle members for a while.
  void bounce(WorkItem& item, std::int64_t now);
  const WorkItem* first() const { return first_; }
  WorkItem* take_first();  // out of the line, whoever is free
  PlanMember& self() { return self_; }
  std::size_t members() const { return members_; }
  std::size_t waiting() const { return waiting_; }

 private:
  void take_out(WorkItem& item);
  Turn give(WorkItem& item, PlanMember& member, std::int64_t now);
  PlanMember* with_room(std::int64_t ns, std::int64_t max);
  void become(PlanMember& member, PlanMember::Where where);

  AssignmentRules rules_;
  WorkItem *first_ = nullptr, *last_ = nullptr;
  std::size_t waiting_ = 0, members_ = 0, asked_ = 0;
  std::vector<PlanMember*> idle_, busy_;  // idle: who was busy last is the last
  std::size_t turn_ = 0;                  // in busy_
  bool full_ = false;                     // none of busy_ has room
  PlanMember self_;
  int lent_ = 0;
};

}  // namespace troupe::detail
