// One piece of work for a WorkerPool: a call that any member can serve, and that is retried on another member
// if the first dies.
//
// Owner: the pool, from submission until the piece has finished. Thread: the pool's lane.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "runtime/call/call_request.h"
#include "runtime/lane/runnable.h"
#include "troupe/detail/method.h"
#include "troupe/detail/object_origin.h"

namespace troupe::detail {

class WorkerPool;
struct PoolWorker;

// The recent duration of one kind of piece in nanoseconds, or 0 if it is unknown. Any thread.
struct WorkKind {
  std::atomic<std::int64_t> ns{0};
};

// The state that Assignment (actors/api/workers/assignment.h) keeps for a piece.
struct WorkItem {
  WorkItem *before = nullptr, *after = nullptr;  // The neighbors in the queue.
  WorkKind* kind = nullptr;
  std::int64_t since = 0;     // When it was queued, and later when it was assigned.
  std::int64_t expected = 0;  // Its estimated duration when it was assigned.
  std::uint64_t node = 0;     // The node that has most of its input, or 0 if it can run anywhere.
  bool alone = false;         // Its member must have no other piece meanwhile.
};

class Piece : public CallSource, public Runnable, public Pooled, public WorkItem {
 public:
  virtual ~Piece() = default;
  virtual Ref<CallState> begin(Lane& lane) = 0;  // Returns the state of a new attempt.
  virtual void settle(CallState& tried) = 0;     // Makes the attempt's outcome the result.
  virtual void fail(Error why) = 0;
  virtual CallState& result() = 0;
  virtual ResultObjects outputs(CallState& succeeded) = 0;  // The objects in an attempt's result.
  // A language binding has one method for all of its functions, so it overrides these two.
  virtual std::string_view dynamic_name() const { return {}; }
  virtual bool calls_same_function_as(const Invocation& call) const { return call.method == method; }
  void find_inputs();  // Requires the submitter's thread.

  void run() override;  // Notifies the pool that an attempt has finished.
  void discard() override;

  std::uint16_t method = 0;
  int retries = 0;                // The remaining retries if a member dies.
  std::int64_t deadline = 0;      // In steady nanoseconds, or 0 for none.
  bool after_exceptions = false;  // Exceptions also cause retries.
  bool last_try = false;          // The arguments will not be needed again.
  bool may_have_inputs = false;

  ObjectList inputs;                        // The objects in the arguments.
  std::vector<std::uint64_t> input_bytes;   // How much of each input the arguments refer to.
  std::unique_ptr<LineageRequest> lineage;  // It is null unless the results may be recomputed.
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
    may_have_inputs = may_hold_objects<Arguments>();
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
  ResultObjects outputs([[maybe_unused]] CallState& succeeded) override {
    if constexpr (std::is_same_v<Owner, Functions> && may_hold_objects<R>())
      return objects_in(*static_cast<FutureState<R>&>(succeeded).value);
    return {};
  }

 private:
  static Invocation* made_of(Arguments arguments) {
    own_each(arguments);
    return new InvocationOf<Owner, M>(std::move(arguments));
  }

  Arguments arguments_;
  Ref<LaterState<R>> result_;
};

// Converts a caller's arguments to the tuple of values, with readable compile errors for a mismatch.
template <auto M, class... A>
typename MethodTraits<decltype(M)>::Arguments arguments_for(A&&... arguments) {
  using Traits = MethodTraits<decltype(M)>;
  static_assert(!Outcome<typename Traits::Returned>::streams,
                "a method that returns a stream must be called through a Handle");
  return to_parameters<typename Traits::Arguments>(std::forward<A>(arguments)...);
}

}  // namespace troupe::detail
