// Arguments that are futures or braced lists: call<&Table::fill>({1, 2, 3}, std::move(key)).
//
// Any thread. A call with future arguments is sent when all of them are ready, by the lane of the first
// future or, for a call to an actor, by the lane of the caller.
#pragma once

#include <initializer_list>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "troupe/detail/call_turn.h"
#include "troupe/detail/method.h"
#include "troupe/detail/object_origin.h"
#include "troupe/detail/own.h"
#include "troupe/future.h"
#include "troupe/when.h"

namespace troupe::detail {

template <auto M, std::size_t I>
using Nth = std::tuple_element_t<I, typename MethodTraits<decltype(M)>::Arguments>;
template <auto M>
inline constexpr std::size_t arity = MethodTraits<decltype(M)>::arity;

template <class T, bool HasElements = requires { typename T::value_type; }>
struct Element {
  using type = struct None;
};
template <class T>
struct Element<T, true> {
  using type = typename T::value_type;
};

// The parameter type for a braced list. Other arguments need no conversion, so they are taken as they are.
template <class P>
class Braced {
 public:
  Braced() = default;
  template <class E = typename Element<P>::type>
    requires std::is_constructible_v<P, std::initializer_list<E>>
  Braced(std::initializer_list<E> elements) : value(elements) {}
  template <class... U>
    requires requires { P{std::declval<U>()...}; }
  Braced(U&&... parts) : value{std::forward<U>(parts)...} {}

  P value{};
};

// ---- futures ----

// Whether an argument is a future whose result is the parameter.
template <class A>
struct Waited : std::false_type {
  using Value = A;
};
template <class R>
struct Waited<Future<R>> : std::true_type {
  using Value = R;
};
template <class R>
struct Waited<SharedFuture<R>> : std::true_type {
  using Value = R;
};
template <class A>
inline constexpr bool is_waited = Waited<std::decay_t<A>>::value;
template <class A>
using ValueOf = std::conditional_t<is_waited<A>, typename Waited<std::decay_t<A>>::Value, A>;

template <class R>
std::tuple<Future<R>> taken(Future<R>&& future) {
  return {std::move(future)};
}
template <class R>
std::tuple<Future<R>> taken(const SharedFuture<R>& future) {
  return {future.future()};
}
template <class R>
std::tuple<Future<R>> taken(const Future<R>&) {
  static_assert(sizeof(R) == 0, "passing a Future as an argument consumes it: use std::move() or share()");
  return {};
}
template <class A>
std::tuple<> taken(const A&) {
  return {};
}

// Returns the index of argument I among the futures.
template <std::size_t I, class... A>
constexpr std::size_t index_among_futures() {
  std::size_t place = 0, at = 0;
  ((place += at++ < I && is_waited<A> ? 1 : 0), ...);
  return place;
}

// A call's deadline includes the wait for its arguments. `limit` is in steady nanoseconds, or 0 for none.
void fail_at(CallState& state, std::int64_t limit);
std::chrono::nanoseconds time_until(std::int64_t limit);

// Calls f(options, values…) when all futures among the arguments are ready. The other arguments are converted
// to the parameters immediately, so they may be temporaries. It also waits for `turn`, and holds it until f
// has returned or an argument has failed.
template <auto M, class Turn, class Options, class F, class... A>
auto when_there(Turn turn, Options options, F f, A&&... arguments) {  // NOLINT(*-value-param)
  using Parameters = typename MethodTraits<decltype(M)>::Arguments;
  using Result = typename Outcome<typename MethodTraits<decltype(M)>::Returned>::Value;
  static_assert(check_arguments<ValueOf<A&&>...>(static_cast<Parameters*>(nullptr)));
  auto keep = []<std::size_t I, class V>(std::integral_constant<std::size_t, I>, V&& value) {
    using P = std::tuple_element_t<I, Parameters>;
    if constexpr (is_waited<V>) {
      return Unit{};
    } else {
      expect_unsliced<P>(value);
      return P(std::forward<V>(value));
    }
  };
  // Later calls wait for this one, so it is sent even while the caller's method is still running.
  DuringMethods during_methods(!std::is_same_v<Turn, NoTurn> &&
                               ((is_waited<A> || shares_nothing<std::decay_t<A>>) && ...));
  auto futures = std::tuple_cat(future_of_turn(turn), taken(std::forward<A>(arguments))...);
  auto plain = [&]<std::size_t... I>(std::index_sequence<I...>) {  // NOLINT(*-after-move): none was taken
    return std::make_tuple(keep(std::integral_constant<std::size_t, I>{}, std::forward<A>(arguments))...);
  }(std::index_sequence_for<A...>{});
  auto all = std::apply([](auto&... future) { return when_all(std::move(future)...); }, futures);
  std::int64_t limit = options.timeout().count() > 0 ? limit_after(options.timeout()) : 0;
  fail_at(*all.state(), limit);
  auto result = std::move(all).then([options = std::move(options), limit, f = std::move(f),
                                     turn = std::move(turn), plain = std::move(plain)](auto there) mutable {
    typename Turn::Use use(turn);
    // The recomputation of a lost result gets the full timeout again.
    if (limit != 0 && !may_hold_objects<Result>()) options.timeout(time_until(limit));
    auto value = [&]<std::size_t I, class V>(std::integral_constant<std::size_t, I>, std::type_identity<V>) {
      if constexpr (is_waited<V>)
        return std::move(
            std::get<index_among_futures<I, A...>() + (std::is_same_v<Turn, NoTurn> ? 0 : 1)>(there));
      else
        return std::move(std::get<I>(plain));
    };
    return [&]<std::size_t... I>(std::index_sequence<I...>) {
      return f(options, value(std::integral_constant<std::size_t, I>{}, std::type_identity<A>{})...);
    }(std::index_sequence_for<A...>{});
  });
  if (may_hold_objects<Result>()) fail_at(*result.state(), limit);
  return result;
}

}  // namespace troupe::detail
