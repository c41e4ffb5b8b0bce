// Assigns pieces of work to the members of a worker pool, and decides the number of members. Pure.
//
// Pieces wait in one queue. The first goes to the idle member that was busy most recently, so that surplus
// members stay idle and can be released. If no member is idle, pieces that are known to be small are sent
// ahead to a member that will finish soon, because a round trip for each would take longer than the work.
//
// A piece that consumes results frees their memory, so it overtakes the pieces that do not.
//
// A piece with a large input prefers the node that has it. It overtakes others for a member there, and is
// held back while that node can start a member for it.
//
// While a function waits, the pool of its nested functions has one more slot, which uses the waiting
// function's resources. That local slot takes the newest piece, because it is the likeliest to be awaited.
//
// Owner: WorkerPool. Thread: its lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "actors/api/workers/node_capacity.h"
#include "troupe/detail/piece.h"

namespace troupe::detail {

struct PlanMember {
  enum Where : std::uint8_t { away, idle, busy } where = away;
  int pieces = 0;
  std::int64_t expected = 0;  // The estimated nanoseconds of its assigned work.
  std::int64_t last = 0;      // When it joined, became busy or last finished a piece.
  std::uint64_t node = 0;     // It is 0 until the member has joined.
  bool reserved = false;      // It has a piece that must run alone.
  bool leaving = false;       // It gets no more pieces, and is released when it has finished.
};

struct AssignmentRules {
  std::size_t max = std::numeric_limits<std::size_t>::max();
  bool fixed = false;                 // The pool always has `max` members.
  std::int64_t timeout = 0;           // How long a small piece waits before a new member is requested.
  std::int64_t rest = 1'000'000'000;  // How long an idle member is kept.
};

class Assignment {
 public:
  static constexpr std::int64_t kAhead = 2'000'000;  // Nanoseconds of work that a member may have queued.
  static constexpr int kMaxAhead = 1024;             // Pieces that a member may have queued.
  static constexpr std::int64_t kTiny = 10'000;      // Nanoseconds; less than it takes to wake a process.
  static constexpr std::int64_t kWake = 300'000;  // Tiny pieces fill a member this far before waking another.
  static constexpr std::size_t kInitialRequests = 2;  // The pending requests before any member has joined.
  static constexpr std::int64_t kWorthAMember =
      20'000'000;                                // Nanoseconds of work per member that justify another.
  static constexpr std::size_t kLookAhead = 64;  // The pieces that are considered for their nodes.

  static constexpr int kMaxOvertakes = 16;  // The consumers that may overtake each other piece in turn.

  explicit Assignment(AssignmentRules rules) : rules_(rules) {}

  // ---- events ----
  // These queue the item at the back and at the front.
  void add(WorkItem& item, std::int64_t now) {
    insert(item, last_, nullptr, now);
    if (first_overtaken_ == nullptr) first_overtaken_ = &item;
    newest_consumer_ = nullptr;
  }
  void put_back(WorkItem& item, std::int64_t now) { insert(item, nullptr, first_, now); }
  void add_consumer(WorkItem& item, std::int64_t now);  // Queues it behind the other consumers.
  void asked() { ++asked_; }
  void joined(PlanMember& member, std::int64_t now);  // A requested member is ready.
  void refused() { --asked_; }                        // A requested member will not join.
  void ended(PlanMember& member, WorkItem& item, std::int64_t now, bool good);
  void left(PlanMember& member);
  void resize(std::size_t members) { rules_.max = members; }  // Requires `fixed`.
  void lend(int change) { lent_ += change; }                  // Changes the number of local slots.

  // ---- decisions ----
  struct Turn {
    WorkItem* item;
    PlanMember* member;
  };
  // Returns the piece for a free local slot, or null. next_local() assigns it to self().
  WorkItem* local_candidate() const { return self_.pieces < lent_ ? newest() : nullptr; }
  Turn next_local(std::int64_t now) { return give(*newest(), self_, now); }
  std::optional<Turn> next(std::int64_t now, std::size_t look_ahead = kLookAhead);
  // Does what add() and next() would, if that sends a tiny piece to a busy member. Otherwise, it returns
  // null.
  PlanMember* add_to_busy_member(WorkItem& item);
  std::size_t to_request(std::int64_t now) const;
  std::uint64_t node_to_request(
      std::int64_t now) const;  // For a piece that is held back; 0 if there is none.
  bool has_preferences() const { return preferring_ > 0; }
  NodeCapacity& node_capacity() { return node_capacity_; }
  bool has_requests_for_any_node() const { return asked_ > node_capacity_.requests(); }
  // Returns a member that has been idle for too long, or any idle member if `others_wait`, or null.
  PlanMember* to_release(std::int64_t now, bool others_wait = false) const;
  bool has_requests() const { return asked_ > 0; }
  bool has_unneeded_requests() const { return asked_ > 0 && first_ == nullptr && !rules_.fixed; }

  // The piece has come back unstarted from a busy member. Pieces of its kind go to idle members for a while.
  void bounce(WorkItem& item, std::int64_t now);
  WorkItem* first() const { return first_; }
  WorkItem* take_first();  // Dequeues a piece without assigning it.
  PlanMember& self() { return self_; }
  std::size_t members() const { return members_; }
  std::size_t members_and_requests() const { return members_ + asked_; }
  std::size_t waiting() const { return waiting_; }

 private:
  WorkItem* newest() const { return newest_consumer_ != nullptr ? newest_consumer_ : last_; }
  void insert(WorkItem& item, WorkItem* before, WorkItem* after, std::int64_t now);
  void take_out(WorkItem& item);
  Turn give(WorkItem& item, PlanMember& member, std::int64_t now);
  Turn assign(WorkItem& item, PlanMember& member, std::int64_t now);
  PlanMember* with_capacity(std::int64_t ns, std::int64_t max, std::uint64_t node = 0);
  std::optional<Turn> next_beside_input(std::int64_t now, std::size_t look_ahead);
  WorkItem* first_not_held(std::int64_t now, std::size_t look_ahead = kLookAhead) const;
  void become(PlanMember& member, PlanMember::Where where);

  AssignmentRules rules_;
  WorkItem *first_ = nullptr, *last_ = nullptr;
  WorkItem* first_overtaken_ = nullptr;  // Consumers are queued before it, or last if it is null.
  int overtakes_ = 0;                    // The consumers that have been queued before it.
  WorkItem* newest_consumer_ = nullptr;  // It is null if a newer piece has been added.
  std::size_t waiting_ = 0, members_ = 0, asked_ = 0;
  std::vector<PlanMember*> idle_, busy_;  // The most recently busy member is last in idle_.
  std::size_t turn_ = 0;                  // An index into busy_.
  bool full_ = false;                     // No busy member can take another piece.
  std::size_t preferring_ = 0;            // The queued pieces that have a node.
  NodeCapacity node_capacity_;
  PlanMember self_;
  int lent_ = 0;
};

}  // namespace troupe::detail
