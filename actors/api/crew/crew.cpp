#include "actors/api/crew/crew.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/api/built_in.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "runtime/call/route.h"
#include "runtime/process/process.h"
#include "troupe/timer.h"

namespace troupe::detail {
namespace {

constexpr std::int64_t kStrikeNs = 200'000'000;  // more before each further try
constexpr std::int64_t kLookNs = 250'000'000;
constexpr std::int64_t kVainNs = 1'000'000'000;   // how long members are awaited that nobody needs any more
constexpr std::int64_t kStuckNs = 5'000'000'000;  // and one whose function was given up and goes on

// The member has died, or nobody can tell.
bool is_lost(const Error& error, ActorId member) {
  return (error.kind == ErrorKind::actor_died && error.actor == member) ||
         error.kind == ErrorKind::unavailable;
}

bool is_given_up(const Error& error) {
  return error.kind == ErrorKind::cancelled || error.kind == ErrorKind::deadline_exceeded;
}

struct PingSource final : CallSource {
  void encode(Writer&) override {}
  Invocation* make_local() override { return new Ping; }
};

}  // namespace

void Piece::run() { crew->ended(*this); }
void Piece::discard() { crew->dropped(*this); }

Crew::~Crew() {
  while (WorkItem* item = plan_.take_first()) delete static_cast<Piece*>(item);
}

void Crew::submit(Piece* piece) {
  piece->crew = this;
  if (closed_) {
    piece->fail(Error(ErrorKind::cancelled, fmt::format("{} has shut down", trade_.what)));
    delete piece;
    return;
  }
  if (piece->deadline != 0) lane_.set_deadline(piece->result(), piece->deadline);
  piece->alone |= piece->retries == 0;
  plan_.add(*piece, steady_ns());
  work();
}

void Crew::work() {
  if (closed_) return;
  std::int64_t now = steady_ns();
  while (PlanMember* idle = plan_.to_let_go(now)) let_go(static_cast<CrewMember&>(*idle));
  while (auto turn = plan_.next(now)) send(static_cast<Piece&>(*turn->item), *turn->member);
  if (trade_.others_wait && trade_.others_wait()) {
    while (PlanMember* idle = plan_.to_let_go(now, true)) let_go(static_cast<CrewMember&>(*idle));
  }
  if (now >= ask_at_) {
    std::size_t more = plan_.to_ask(now);
    for (std::size_t n = more; n > 0; --n) ask();
    if (more > 0 && trade_.waits) trade_.waits();
  }
  if (!plan_.asks_in_vain()) needed_ = now;
  if (!looks_ && (plan_.waiting() > 0 || now < ask_at_ || (!rules_.fixed && !members_.empty()))) look_again();
}

void Crew::look_again() {
  looks_ = true;
  std::int64_t soon = rules_.patience > 0 ? rules_.patience : CrewPlan::kWorthAMember;
  auto slept = sleep_on(lane_, steady_ns() + (plan_.waiting() > 0 && !rules_.fixed ? soon : kLookNs));
  when_done(slept, [weak = weak_from_this()](const FutureState<void>& state) {
    auto self = weak.lock();
    if (!self || state.status() == CallState::kFailed) return;
    self->looks_ = false;
    if (!self->rules_.fixed) {
      self->let_go_of_those_that_do_not_come();
      self->take_turns();
    }
    self->work();
  });
}

// A program with a million functions has all processes otherwise, for as long as they take.
void Crew::take_turns() {
  std::int64_t now = steady_ns();
  if (plan_.waiting() == 0 || now - turned_ < kLookNs || !Process::running()) return;
  turned_ = now;
  Process::get().should_give_way([weak = weak_from_this(), &lane = lane_](Result<bool> wanted) {
    if (!wanted || !*wanted) return;
    lane.post_function([weak] {
      auto self = weak.lock();
      if (!self || self->closed_) return;
      PlanMember* one = self->plan_.retire();
      if (one != nullptr && one->pieces == 0) self->let_go(static_cast<CrewMember&>(*one));
    });
  });
}

void Crew::let_go_of_those_that_do_not_come() {
  std::int64_t now = steady_ns();
  bool in_vain = plan_.asks_in_vain() && now - needed_ > kVainNs;
  std::vector<std::shared_ptr<CrewMember>> late;
  for (auto& [id, member] : members_) {
    bool stuck = member->pieces == 0 && member->ended > 0 && now - member->asked > kStuckNs;
    if (member->asked != 0 && !member->gone && (in_vain || stuck)) late.push_back(member);
  }
  for (auto& member : late) let_go(*member);
}

void Crew::send(Piece& piece, PlanMember& to) {
  bool here = &to == &plan_.self();
  CrewMember& member = here ? *self_ : static_cast<CrewMember&>(to);
  if (piece.result().done()) {  // nobody waits for it any more
    plan_.ended(to, piece, steady_ns(), false);
    delete &piece;
    return;
  }
  piece.member = &member;
  piece.last_try = here && !piece.after_exceptions;
  piece.tried = piece.begin(lane_);
  CallRequest request;
  request.method = piece.method;
  request.deadline = piece.deadline;
  if (under_way_++ == 0) held_ = shared_from_this();
  Route& route = member.ref.route(lane_);
  try {
    lane_.routes().submit(route, piece, request, piece.tried.get());
  } catch (...) {
    piece.fail(codec_error(ErrorKind::invalid_argument, "the arguments could not be encoded"));
    plan_.ended(to, piece, steady_ns(), false);
    if (--under_way_ == 0) held_ = nullptr;
    delete &piece;
    return;
  }
  if (!route.waiting.empty()) lane_.hurry();
  piece.tried->set_continuation(&piece);
}

void Crew::ended(Piece& piece) {
  auto keep = shared_from_this();
  bool here = piece.member == self_.get();
  CrewMember& member = *piece.member;
  std::shared_ptr<CrewMember> kept = here ? nullptr : members_.at(member.id);
  Ref<CallState> tried = std::move(piece.tried);
  piece.tried = nullptr;
  const Error* why = tried->status() == CallState::kFailed ? &tried->error() : nullptr;
  plan_.ended(here ? plan_.self() : member, piece, steady_ns(), why == nullptr);
  ++member.ended;
  if (--under_way_ == 0) held_ = nullptr;
  bool lost = !here && why != nullptr && is_lost(*why, member.id);
  bool leaves = !here && member.leaving && member.pieces == 0;
  if ((lost || leaves) && !member.gone) {
    let_go(member);
  } else if (!here && why != nullptr && is_given_up(*why) && member.where != PlanMember::away) {
    // It may go on for long: the member is back when it answers.
    plan_.left(member);
    plan_.asked();
    greet(kept);
  }
  bool again = lost || (piece.after_exceptions && why != nullptr && why->kind == ErrorKind::actor_error);
  if (again && piece.retries > 0 && !piece.result().done() && !closed_ && !lane_.stopping()) {
    // Whether it was this one that ended the member is not known: alone it takes no other along.
    --piece.retries;
    piece.alone |= lost;
    plan_.put_back(piece, steady_ns());
  } else {
    if (lost && trade_.name_of && !closed_)
      piece.fail(Error(why->kind, fmt::format("the process that ran {} exited, and no retries are left",
                                              trade_.name_of(piece.method)))
                     .because(*why));
    else
      piece.settle(*tried);
    delete &piece;
  }
  if (member.gone && member.pieces == 0) members_.erase(member.id);
  work();
}

void Crew::dropped(Piece& piece) {
  auto keep = held_;
  if (--under_way_ == 0) held_ = nullptr;
  delete &piece;
}

// ---- members ----

void Crew::ask() {
  std::shared_ptr<CrewMember> member;
  try {
    member = std::make_shared<CrewMember>(trade_.spawn());
  } catch (const Failure& failure) {
    return strike(failure.error());
  }
  plan_.asked();
  members_[member->id] = member;
  greet(member);
}

void Crew::greet(const std::shared_ptr<CrewMember>& member) {
  member->asked = steady_ns();
  auto greeting = Ref<FutureState<void>>::adopt(new CallFutureState<void>(lane_));
  PingSource source;
  CallRequest request;
  request.method = kPing;
  Route& route = member->ref.route(lane_);
  lane_.routes().submit(route, source, request, greeting.get());
  if (!route.waiting.empty()) lane_.hurry();
  when_done(greeting, [self = shared_from_this(), member](const FutureState<void>& state) {
    self->greeted(*member, state);
  });
}

void Crew::greeted(CrewMember& member, const CallState& greeting) {
  if (closed_ || member.gone) return;
  if (greeting.status() == CallState::kFailed) {
    let_go(member);
    strike(greeting.error());
  } else {
    member.asked = strikes_ = 0;
    plan_.came(member, steady_ns());
  }
  work();
}

// A member does not come. Another may, unless none ever could: the next is asked for after a while.
void Crew::strike(const Error& why) {
  ask_at_ = steady_ns() + std::min(strikes_, kMostStrikes) * kStrikeNs;
  ++strikes_;
  bool enough = strikes_ >= (rules_.fixed ? kMostOfAPool : kMostStrikes) || why.kind == ErrorKind::infeasible;
  if (lane_.stopping() || (enough && plan_.members() == 0)) fail_all(why);
}

void Crew::fail_all(const Error& why) {
  while (WorkItem* item = plan_.take_first()) {
    auto* piece = static_cast<Piece*>(item);
    piece->fail(why);
    delete piece;
  }
}

void Crew::let_go(CrewMember& member) {
  plan_.left(member);
  if (std::exchange(member.asked, 0) != 0) plan_.refused();
  member.gone = true;
  if (Process::running()) (void)kill(member.id, true);
  if (member.pieces == 0) members_.erase(member.id);
}

void Crew::close(const Error& why) {
  if (closed_) return;
  closed_ = true;
  fail_all(why);
  std::vector<std::shared_ptr<CrewMember>> all;
  all.reserve(members_.size());
  for (auto& [id, member] : members_) all.push_back(member);
  for (auto& member : all) {
    if (!member->gone) let_go(*member);
  }
}

void Crew::lend(ActorId self, int change) {
  if (!self_) self_ = std::make_unique<CrewMember>(self);
  plan_.lend(change);
  if (change > 0) work();
}

}  // namespace troupe::detail
