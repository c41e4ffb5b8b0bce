// An actor pool load-balances calls over several actors of one class.
//
//   troupe::ActorPool<Sampler> pool(troupe::ActorOptions().cpus(1), 8);
//   for (long hits : pool.map<&Sampler::hits>(seeds)) sum += hits;
//
// Destroying the pool terminates its actors. Any thread may call it, but a range from map() belongs to one
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "troupe/detail/mapped.h"
#include "troupe/detail/piece.h"
#include "troupe/detail/recorded_broadcast.h"
#include "troupe/runtime.h"

namespace troupe {

// Specifies which broadcasts of a method an actor repeats when it joins a pool.
enum class BroadcastReplay : std::uint8_t {
  all,     // Each one, in order. It suits a method that adds to the actor's state.
  latest,  // This one, and none before it. It suits a method that replaces state, such as weights.
  none,    // Not this one. It suits an action that later calls do not depend on, such as saving a file.
};

namespace detail {

// Calls the actors of a pool, and returns what later actors must repeat.
using BroadcastSender = std::function<std::optional<RecordedBroadcast>(const Result<std::vector<ActorId>>&)>;

// A reference to a pool. It may outlive the pool, in which case its calls are canceled.
struct PoolReference {
  void submit(const CallOptions& options, Piece* piece) const;
  void resize(std::size_t size) const;
  // Calls `use` on the pool's lane, in order with submit().
  void with_members(BroadcastSender use) const;
  Lane& lane;
  std::shared_ptr<WorkerPool> workers;
};

class PoolOwner {
 public:
  PoolOwner(const ClassTable& table, ActorOptions options, std::size_t members, Writer constructor_arguments);
  ~PoolOwner();
  PoolOwner(const PoolOwner&) = delete;
  PoolOwner& operator=(const PoolOwner&) = delete;

  const PoolReference& reference() const { return reference_; }

 private:
  PoolReference reference_;
};

}  // namespace detail

template <class T>
class ActorPool {
 public:
  // Spawns `members` actors with the same constructor arguments. An actor that dies, or that keeps running
  // for 5 s after its call has timed out, is replaced by a new one, whatever max_restarts says. Throws
  // InvalidArgument for a size of 0, and for named, detached or durable actors.
  template <class... A>
  ActorPool(const ActorOptions& options, std::size_t members, A&&... arguments)
      : owner_(detail::TableOf<T>::table, options, members,
               detail::constructor_arguments<T>(std::forward<A>(arguments)...)) {}

  // Calls a free actor. The call is queued if all actors are busy.
  template <auto M, class... A>
  auto call(A&&... arguments) const {
    return call_with<M>(CallOptions(), std::forward<A>(arguments)...);
  }

  // Calls M(element, fixed…) for each element of a range, and returns a range of the results. A MapOptions or
  // a ResultOrder may precede the fixed arguments. An exception is thrown when its result is read.
  template <auto M, class Range, class... A>
  auto map(Range&& inputs, A&&... options_and_fixed) const {
    return map_with<M>(CallOptions(), std::forward<Range>(inputs), std::forward<A>(options_and_fixed)...);
  }
  template <auto M, class Range>
  auto map(Range&& inputs, ResultOrder order) const {  // It also accepts {} as the order.
    return map<M>(std::forward<Range>(inputs), MapOptions().order(order));
  }

  // Calls every actor, for example to load new weights, and returns all results (Future<void> for a void
  // method). On each actor, it runs after the calls that this thread made earlier, and before later ones.
  // Fails with Unavailable if actors have failed to start.
  //
  // An actor that is added or replaced later first repeats these calls in order, except those of const
  // methods and those that failed on every actor. The pool keeps the last call of each method, and up to
  // 1,024 earlier calls with 16 MiB of arguments and no object references. It logs a warning if a new actor
  // misses others.
  template <auto M, class... A>
  auto call_all(A&&... arguments) const {
    auto replay = detail::writes<decltype(M)> ? BroadcastReplay::all : BroadcastReplay::none;
    return broadcast<M>(replay, std::forward<A>(arguments)...);
  }

  // Like call_all(), but specifies what later actors repeat.
  template <auto M, class... A>
  auto broadcast(BroadcastReplay replay, A&&... arguments) const {
    using Calls = std::vector<detail::CallResult<M>>;
    Promise<Calls> calls;
    auto results = calls.future().then([](Calls made) { return when_all(std::move(made)); });
    auto values = std::make_shared<const typename detail::MethodTraits<decltype(M)>::Arguments>(
        detail::arguments_for<M>(std::forward<A>(arguments)...));
    owner_.reference().with_members(
        [calls, values, replay](const Result<std::vector<ActorId>>& members) mutable {
          std::optional<detail::RecordedBroadcast> recorded;
          if (!members) {
            calls.set_error(members.error());
            return recorded;
          }
          try {
            if (replay != BroadcastReplay::none) recorded = record<M>(*values, replay);
            Calls made;
            for (ActorId member : *members) {
              auto call = [&](const auto&... value) { return Handle<T>(member).template call<M>(value...); };
              made.push_back(std::apply(call, *values));
              if (recorded) recorded->results.push_back(Ref<CallState>::share(made.back().state().get()));
            }
            calls.set_value(std::move(made));
          } catch (...) {
            calls.set_error(detail::failure_of(std::current_exception()));
          }
          return recorded;
        });
    return results;
  }

  // Changes the number of actors without waiting. A removed actor first finishes its calls. Throws
  // InvalidArgument for 0.
  void resize(std::size_t members) { owner_.reference().resize(members); }

  // Applies options to calls: pool.with(CallOptions().retries(3)).map<&T::method>(…).
  class Bound {
   public:
    Bound(const ActorPool& pool, CallOptions options) : pool_(pool), options_(options) {}
    template <auto M, class... A>
    auto call(A&&... arguments) const {
      return pool_.template call_with<M>(options_, std::forward<A>(arguments)...);
    }
    template <auto M, class Range, class... A>
    auto map(Range&& inputs, A&&... options_and_fixed) const {
      return pool_.template map_with<M>(options_, std::forward<Range>(inputs),
                                        std::forward<A>(options_and_fixed)...);
    }
    template <auto M, class Range>
    auto map(Range&& inputs, ResultOrder order) const {
      return map<M>(std::forward<Range>(inputs), MapOptions().order(order));
    }

   private:
    const ActorPool& pool_;
    CallOptions options_;
  };
  Bound with(CallOptions options) const { return {*this, options}; }

 private:
  template <auto M, class Arguments>
  static detail::RecordedBroadcast record(const Arguments& values, BroadcastReplay replay) {
    using Value = typename detail::Outcome<typename detail::MethodTraits<decltype(M)>::Returned>::Value;
    detail::RecordedBroadcast recorded;
    recorded.method =
        static_cast<std::uint16_t>(detail::ordinal_in<M>(typename detail::DescriptionOf<T>::Listed{}));
    recorded.replaces_earlier = replay == BroadcastReplay::latest;
    detail::encode_tuple(recorded.arguments, values);
    recorded.make_state = [](Lane& lane) {
      return Ref<CallState>::adopt(new detail::CallFutureState<Value>(lane));
    };
    return recorded;
  }

  template <auto M, class... A>
  auto call_with(const CallOptions& options, A&&... arguments) const {
    if constexpr ((detail::is_waited<A> || ...)) {
      return detail::when_there<M>(
          detail::NoTurn(), options,
          [reference = owner_.reference()](const CallOptions& left, auto&&... value) {
            return ActorPool::template call_now<M>(reference, left, std::forward<decltype(value)>(value)...);
          },
          std::forward<A>(arguments)...);
    } else {
      return call_now<M>(owner_.reference(), options, std::forward<A>(arguments)...);
    }
  }
  template <auto M, class... A>
  static auto call_now(const detail::PoolReference& reference, const CallOptions& options, A&&... arguments) {
    constexpr int kMethod = detail::ordinal_in<M>(typename detail::DescriptionOf<T>::Listed{});
    static_assert(kMethod >= 0,
                  "this method is not in the class's list: add it to .methods<…>() of troupe::actor<T>");
    using Piece = detail::PieceOf<T, M>;
    auto* piece = new Piece(reference.lane, detail::arguments_for<M>(std::forward<A>(arguments)...));
    auto future = piece->future();
    piece->method = static_cast<std::uint16_t>(kMethod);
    reference.submit(options, piece);
    return future;
  }

  template <auto M, class Range, class... A>
  auto map_with(const CallOptions& options, Range&& inputs, A&&... options_and_fixed) const {
    auto submit = [this, options](auto&&... arguments) {
      return this->template call_with<M>(options, std::forward<decltype(arguments)>(arguments)...);
    };
    return detail::map_over(std::forward<Range>(inputs), submit, std::forward<A>(options_and_fixed)...);
  }

  detail::PoolOwner owner_;
};

}  // namespace troupe
