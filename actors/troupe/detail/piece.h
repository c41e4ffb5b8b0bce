// One piece of work for a crew: a call that any member can serve, and that another one serves when that
// member has died.
//
// Owner: the crew that it was given to, until it has ended. Thread: the crew's lane.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "runtime/call/call_request.h"
#include "runtime/lane/runnable.h"
#include "troupe/detail/method.h"

namespace troupe::detail {

class WorkerPool;
struct PoolWorker;

// How long pieces of one kind take, as seen of late: nanoseconds, 0: not known. Any thread.
struct WorkKind {
  std::atomic<std::int64_t> ns{0};
};

// What CrewPlan (actors/api/workers/assignment.h) keeps of a piece.
struct WorkItem {
  WorkItem *before = nullptr, *after = nullptr;  // in line
  WorkKind* kind = nullptr;
  std::int64_t since = 0;     // when it got in line, then when a member got it
  std::int64_t expected = 0;  // how long it was thought to take then
  bool alone = false;         // its member is to have no other meanwhile
};

class Piece : public CallSource, public Runnable, public Pooled, public WorkItem {
 public:
  virtual ~Piece() = default;
  virtual Ref<CallState> begin(Lane& lane) = 0;  // the state of one try
  virtual void settle(CallState& tried) = 0;     // its outcome is the result
  virtual void fail(Error why) = 0;
  virtual CallState& result() = 0;

  void run() override;  // a try has ended: tells the crew
  void discard() override;

  std::uint16_t method = 0;
  int retries = 0;                // tries that are left when a member dies
  std::int64_t deadline = 0;      // steady nanoseconds, 0: none
  bool after_exceptions = false;  // they count for what it throws too
  bool last_try = false;          // the arguments are not needed again

  Ref<CallState> tried;
  WorkerPool* workers = nullptr;
  PoolWorker* member = nullptr;
};

template <class Owner, auto M>
inline WorkKind kind_of_work{};

template <class Owner, auto M>
class PieceOf final : public Piece {
 public:
  using Arguments = typename MethodTraits<decltype(M)>::Arguments;
  using R = typename Outcome<typename MethodTraits<decltype(M)>::Returned>::Value;

  PieceOf(Lane& lane, Arguments arguments)
      : arguments_(std::move(arguments)),
        result_(Ref<LaterState<R>>::adopt(new LaterState<R>(lane, nullptr))) {
    kind = &kind_of_work<Owner, M>;
    runs_during_methods = shares_nothing<Arguments>;
  }

  Future<R> future() const { return Future<R>(Ref<FutureState<R>>::share(result_.get())); }

  void encode(Writer& to) override { encode_tuple(to, arguments_); }
  Invocation* make_local() override {
    if (last_try) return made_of(std::move(arguments_));
    Writer kept;
    encode_tuple(kept, arguments_);
    Reader reader(kept.bytes(), kept.attachments());
    return decode_invocation<Owner, M>(reader);
  }
  Ref<CallState> begin(Lane& lane) override {
    auto state = Ref<CallState>::adopt(new CallFutureState<R>(lane));
    result_->follow(state.get());
    return state;
  }
  void settle(CallState& done) override {
    result_->follow(nullptr);
    detail::settle(*result_, static_cast<FutureState<R>&>(done));
  }
  void fail(Error why) override {
    result_->follow(nullptr);
    result_->fail(std::move(why));
  }
  CallState& result() override { return *result_; }

 private:
  static Invocation* made_of(Arguments arguments) {
    own(arguments);
    return new InvocationOf<Owner, M>(std::move(arguments));
  }

  Arguments arguments_;
  Ref<LaterState<R>> result_;
};

// Makes the value tuple from what a caller gave, with what a method's or function's caller is told.
template <auto M, class... A>
typename MethodTraits<decltype(M)>::Arguments arguments_for(A&&... arguments) {
  using Traits = MethodTraits<decltype(M)>;
  static_assert(!Outcome<typename Traits::Returned>::streams,
                "a method that returns a stream must be called through a Handle");
  static_assert(sizeof...(A) == Traits::arity, "wrong number of arguments");
  static_assert(
      takes<typename Traits::Parameters, A&&...>,
      "an argument does not convert to the parameter, or only explicitly: construct the value in the call");
  return {std::forward<A>(arguments)...};
}

}  // namespace troupe::detail
