// when_all, when_any, first_success: many futures as one. The combined future fails with the first failure
// (when_all), with that of the first future to finish (when_any), or when all have failed (first_success);
// the calls themselves go on.
#pragma once

#include <algorithm>
#include <iterator>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "core/codec/refusals.h"
#include "troupe/future.h"

namespace troupe {

namespace cannot_copy {

template <class Argument>
TROUPE_REFUSAL(futures, "combining futures consumes them: pass them with std::move()")

}  // namespace cannot_copy

namespace detail {

// The state of when_all() and when_any(). Each part is there until its continuation has run, which takes it
// out.
template <class R>
class CombinedState final : public FutureState<R> {
 public:
  // `all`: it is done when all parts are, else when one is.
  CombinedState(Lane& lane, std::size_t parts, bool all) : FutureState<R>(lane), parts_(parts), all_(all) {}
  void set_part(std::size_t i, CallState& part) { parts_[i] = &part; }
  void part_done(std::size_t i) { parts_[i] = nullptr; }
  void add_awaited(std::vector<CallState*>& out) override {
    for (CallState* part : parts_) {
      if (all_ && part != nullptr && &part->lane() == &this->lane()) out.push_back(part);
    }
  }
  void add_sources(std::vector<CallState*>& out) override {
    std::copy_if(parts_.begin(), parts_.end(), std::back_inserter(out),
                 [](auto* part) { return part != nullptr; });
  }

 private:
  std::vector<CallState*> parts_;  // null: done
  bool all_;
};

template <class R>
Ref<CombinedState<R>> combined(Lane& lane, std::size_t parts, bool all = true) {
  return Ref<CombinedState<R>>::adopt(new CombinedState<R>(lane, parts, all));
}

template <class R>
Future<R> future_of(Ref<CombinedState<R>> state) {
  return Future<R>(Ref<FutureState<R>>::adopt(state.leave()));
}

template <class R>
struct AllOf {
  AllOf(std::size_t n, Lane& lane) : target(combined<std::vector<R>>(lane, n)), values(n), left(n) {}
  Ref<CombinedState<std::vector<R>>> target;
  std::vector<std::optional<R>> values;
  std::size_t left;
};

// Partial, so that only who uses it compiles it.
template <class R>
  requires std::is_void_v<R>
struct AllOf<R> {
  AllOf(std::size_t n, Lane& lane) : target(combined<R>(lane, n)), left(n) {}
  Ref<CombinedState<R>> target;
  std::size_t left;
};

template <class T>
inline constexpr bool holds_futures = false;
template <class R>
inline constexpr bool holds_futures<Future<R>> = true;
template <class R>
inline constexpr bool holds_futures<std::vector<Future<R>>> = true;

// Returns false, or causes a compile error.
template <class A>
constexpr bool copies_futures() {
  if constexpr (std::is_lvalue_reference_v<A> && holds_futures<std::remove_cvref_t<A>>)
    return cannot_copy::futures<std::remove_cvref_t<A>>();
  else
    return false;
}

}  // namespace detail

// These overloads are never selected. Their constraints explain a missing std::move() before the standard
// library fails to copy the futures.
template <class... A>
  requires(detail::copies_futures<A>() || ...)
void when_all(A&&...) = delete;
template <class A>
  requires(detail::copies_futures<A>())
void when_any(A&&) = delete;
template <class A>
  requires(detail::copies_futures<A>())
void first_success(A&&) = delete;

// All values, in the order of the futures; Future<void> when R is void.
template <class R>
auto when_all(std::vector<Future<R>> futures) {
  using All = detail::AllOf<R>;
  Lane& lane = futures.empty() ? detail::default_lane() : futures.front().state()->lane();
  auto all = std::make_shared<All>(futures.size(), lane);
  auto target = all->target;
  auto finish = [](All& a) {
    if constexpr (std::is_void_v<R>) {
      a.target->value.emplace();
    } else {
      auto& out = a.target->value.emplace();
      out.reserve(a.values.size());
      for (auto& v : a.values) out.push_back(std::move(*v));
    }
    a.target->finish_value();
  };
  if (futures.empty()) detail::run_on(lane, [all, finish] { finish(*all); });
  for (std::size_t i = 0; i < futures.size(); ++i) {
    auto state = futures[i].release();
    all->target->set_part(i, *state);
    detail::when_done(state, [all, i, finish](detail::FutureState<R>& from) {
      detail::run_on(all->target->lane(), [all, i, finish, from = Ref<detail::FutureState<R>>::share(&from)] {
        all->target->part_done(i);
        if (all->target->done()) return;
        if (from->status() == CallState::kFailed) {
          all->target->fail(from->error());
          return;
        }
        if constexpr (!std::is_void_v<R>) all->values[i] = std::move(from->value);
        if (--all->left == 0) finish(*all);
      });
    });
  }
  return detail::future_of(std::move(target));
}

// Futures of different types; void ones yield detail::Unit.
template <class... R>
  requires(sizeof...(R) > 0)
Future<std::tuple<detail::Stored<R>...>> when_all(Future<R>... futures) {
  using Tuple = std::tuple<detail::Stored<R>...>;
  struct All {
    explicit All(Lane& lane) : target(detail::combined<Tuple>(lane, sizeof...(R))) {}
    Ref<detail::CombinedState<Tuple>> target;
    std::tuple<std::optional<detail::Stored<R>>...> values;
    std::size_t left = sizeof...(R);
  };
  Lane& lane = std::get<0>(std::tie(futures...)).state()->lane();
  auto all = std::make_shared<All>(lane);
  auto target = all->target;
  auto attach = [&]<std::size_t I, class V>(std::integral_constant<std::size_t, I>, Future<V>& future) {
    auto state = future.release();
    all->target->set_part(I, *state);
    detail::when_done(state, [all](detail::FutureState<V>& from) {
      detail::run_on(all->target->lane(), [all, from = Ref<detail::FutureState<V>>::share(&from)] {
        all->target->part_done(I);
        if (all->target->done()) return;
        if (from->status() == CallState::kFailed) {
          all->target->fail(from->error());
          return;
        }
        std::get<I>(all->values) = std::move(from->value);
        if (--all->left > 0) return;
        all->target->value.emplace(
            std::apply([](auto&... v) { return Tuple(std::move(*v)...); }, all->values));
        all->target->finish_value();
      });
    });
  };
  [&]<std::size_t... I>(std::index_sequence<I...>) {
    (attach(std::integral_constant<std::size_t, I>{}, futures), ...);
  }(std::index_sequence_for<R...>{});
  return detail::future_of(std::move(target));
}

template <class R>
struct First {
  std::size_t index = 0;  // of the future that finished first
  detail::Stored<R> value{};
};

// The first to finish. An empty vector fails with InvalidArgument.
template <class R>
Future<First<R>> when_any(std::vector<Future<R>> futures) {
  Lane& lane = futures.empty() ? detail::default_lane() : futures.front().state()->lane();
  auto target = detail::combined<First<R>>(lane, futures.size(), false);
  if (futures.empty()) {
    detail::run_on(lane, [target] {
      target->fail(Error(ErrorKind::invalid_argument, "when_any() needs at least one future"));
    });
  }
  for (std::size_t i = 0; i < futures.size(); ++i) {
    auto state = futures[i].release();
    target->set_part(i, *state);
    detail::when_done(state, [target, i](detail::FutureState<R>& from) {
      detail::run_on(target->lane(), [target, i, from = Ref<detail::FutureState<R>>::share(&from)] {
        target->part_done(i);
        if (target->done()) return;
        if (from->status() == CallState::kFailed) {
          target->fail(from->error());
          return;
        }
        target->value.emplace(First<R>{i, std::move(*from->value)});
        target->finish_value();
      });
    });
  }
  return detail::future_of(std::move(target));
}

// The first to succeed; the others go on. When all fail, it fails with the last failure. An empty vector
// fails with InvalidArgument.
template <class R>
Future<First<R>> first_success(std::vector<Future<R>> futures) {
  Lane& lane = futures.empty() ? detail::default_lane() : futures.front().state()->lane();
  auto target = detail::combined<First<R>>(lane, futures.size(), false);
  if (futures.empty()) {
    detail::run_on(lane, [target] {
      target->fail(Error(ErrorKind::invalid_argument, "first_success() needs at least one future"));
    });
  }
  auto left = std::make_shared<std::size_t>(futures.size());  // under the baton of the lane
  for (std::size_t i = 0; i < futures.size(); ++i) {
    auto state = futures[i].release();
    target->set_part(i, *state);
    detail::when_done(state, [target, left, i](detail::FutureState<R>& from) {
      detail::run_on(target->lane(), [target, left, i, from = Ref<detail::FutureState<R>>::share(&from)] {
        target->part_done(i);
        --*left;
        if (target->done()) return;
        if (from->status() == CallState::kFailed) {
          if (*left == 0) target->fail(from->error());
          return;
        }
        target->value.emplace(First<R>{i, std::move(*from->value)});
        target->finish_value();
      });
    });
  }
  return detail::future_of(std::move(target));
}

}  // namespace troupe
