// A pool: actors of one class that share the work.
//
//   troupe::ActorPool<Sampler> pool(troupe::ActorOptions().cpus(1), 8);      // eight Samplers
//   for (long hits : pool.map<&Sampler::hits>(pieces)) sum += hits;          // each piece to whoever is free
//
// Owner: the program or actor that made it; all its actors end with it. Any thread may call; a range that
// map() gives belongs to one.
#pragma once

#include <memory>
#include <utility>

#include "troupe/detail/mapped.h"
#include "troupe/detail/piece.h"
#include "troupe/runtime.h"

namespace troupe {

namespace detail {

// The way into a pool. It may outlive it: what comes then is cancelled.
struct PoolDoor {
  void submit(const CallOptions& options, Piece* piece) const;
  Lane& lane;
  std::shared_ptr<Crew> crew;
};

class PoolCrew {
 public:
  PoolCrew(const ClassTable& table, ActorOptions options, std::size_t members, Writer constructor_arguments);
  ~PoolCrew();
  PoolCrew(const PoolCrew&) = delete;
  PoolCrew& operator=(const PoolCrew&) = delete;

  const PoolDoor& door() const { return door_; }

 private:
  PoolDoor door_;
};

}  // namespace detail

template <class T>
class ActorPool {
 public:
  // Makes that many actors, each with these constructor arguments. One that dies is made again, without its
  // state. InvalidArgument for options with a name, and for none at all.
  template <class... A>
  ActorPool(const ActorOptions& options, std::size_t members, A&&... arguments)
      : crew_(detail::TableOf<T>::table, options, members,
              detail::constructor_arguments<T>(std::forward<A>(arguments)...)) {}

  // A call of whichever actor is free; others wait in line.
  template <auto M, class... A>
  auto call(A&&... arguments) const {
    return call_with<M>(CallOptions(), std::forward<A>(arguments)...);
  }

  // The results for all elements of a range, in their order. What a piece throws is thrown when its turn
  // comes.
  template <auto M, class Range>
  auto map(Range&& pieces, ResultOrder order = ResultOrder::input) const {
    return map_with<M>(CallOptions(), std::forward<Range>(pieces), order);
  }

  // pool.with(CallOptions().retries(3)).map<&T::method>(…): a piece whose actor died goes to another, up to 3
  // times.
  class Bound {
   public:
    Bound(const ActorPool& pool, CallOptions options) : pool_(pool), options_(options) {}
    template <auto M, class... A>
    auto call(A&&... arguments) const {
      return pool_.template call_with<M>(options_, std::forward<A>(arguments)...);
    }
    template <auto M, class Range>
    auto map(Range&& pieces, ResultOrder order = ResultOrder::input) const {
      return pool_.template map_with<M>(options_, std::forward<Range>(pieces), order);
    }

   private:
    const ActorPool& pool_;
    CallOptions options_;
  };
  Bound with(CallOptions options) const { return {*this, options}; }

 private:
  template <auto M, class... A>
  auto call_with(const CallOptions& options, A&&... arguments) const {
    if constexpr ((detail::is_waited<A> || ...)) {
      return detail::when_there<M>(
          options,
          [door = crew_.door()](const CallOptions& left, auto&&... value) {
            return ActorPool::template call_now<M>(door, left, std::forward<decltype(value)>(value)...);
          },
          std::forward<A>(arguments)...);
    } else {
      return call_now<M>(crew_.door(), options, std::forward<A>(arguments)...);
    }
  }
  template <auto M, class... A>
  static auto call_now(const detail::PoolDoor& door, const CallOptions& options, A&&... arguments) {
    constexpr int kMethod = detail::ordinal_in<M>(typename detail::DescriptionOf<T>::Listed{});
    static_assert(kMethod >= 0,
                  "this method is not in the class's list: add it to .methods<…>() of troupe::actor<T>");
    using Piece = detail::PieceOf<T, M>;
    auto* piece = new Piece(door.lane, detail::arguments_for<M>(std::forward<A>(arguments)...));
    auto future = piece->future();
    piece->method = static_cast<std::uint16_t>(kMethod);
    door.submit(options, piece);
    return future;
  }

  template <auto M, class Range>
  auto map_with(const CallOptions& options, Range&& pieces, ResultOrder order) const {
    auto submit = [this, options](auto&& piece) {
      return this->template call_with<M>(options, std::forward<decltype(piece)>(piece));
    };
    return detail::Mapped<Range, decltype(submit)>(std::forward<Range>(pieces), submit, order);
  }

  detail::PoolCrew crew_;
};

}  // namespace troupe
