// Remote functions: any free function, static method or lambda without captures runs where there is room.
//
//   long hits(long samples, int seed);
//
//   troupe::Future<long> piece = troupe::submit<&hits>(1'000'000, seed);
//   auto on_a_gpu = troupe::submit<&train>(troupe::FunctionOptions().gpus(1).retries(0), model);
//
// Functions run in worker processes that are used again, one at a time in each; many that wait cost memory
// only, and callers of many small ones pay microseconds for each. What a function keeps in static variables
// is there for the next one in the same process, and may be gone at any time. A function that waits for
// others that it has submitted lends its place to them. One whose process or node dies runs again: it may
// then have run more than once; so does one whose result is a reference to an object that is lost. An
// argument may be a future: the function is submitted when that is there.
//
// Any thread, and inside of functions and actors. The Future throws as that of a call does: ActorError for
// what the function threw, Infeasible when no node could ever run it.
#pragma once

#include <chrono>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "core/base/resources.h"
#include "troupe/detail/arguments.h"
#include "troupe/detail/function_list.h"
#include "troupe/detail/mapped.h"
#include "troupe/detail/piece.h"
#include "troupe/future.h"
#include "troupe/handle.h"

namespace troupe {

class FunctionOptions {
 public:
  // Reserved while it runs; fractions of 1/10,000. Defaults: one CPU, nothing else.
  FunctionOptions& cpus(double value) { return resource("cpu", value); }
  FunctionOptions& gpus(double value) { return resource("gpu", value); }
  FunctionOptions& memory(double bytes) { return resource("memory", bytes); }
  FunctionOptions& resource(const std::string& name, double amount);
  // Only on the node of this name. Default: any node.
  FunctionOptions& node(std::string name) {
    node_ = std::move(name);
    return *this;
  }
  // How often it runs again when its process or node died. 0: at most once, -1: without limit. Default: 3.
  FunctionOptions& retries(int n) {
    retries_ = n < 0 ? std::numeric_limits<int>::max() : n;
    return *this;
  }
  // Also when it has thrown. Default: an exception is its result.
  FunctionOptions& retry_exceptions(bool value = true) { return after_exceptions(value); }
  FunctionOptions& after_exceptions(bool value = true) {
    after_exceptions_ = value;
    return *this;
  }
  // Fails with DeadlineExceeded this long after it was submitted. Default: none.
  FunctionOptions& timeout(std::chrono::nanoseconds value) { return deadline(value); }
  FunctionOptions& deadline(std::chrono::nanoseconds value) {
    deadline_ = std::max(value, std::chrono::nanoseconds(1));
    return *this;
  }

  const Resources& resources() const;
  const std::string& node() const { return node_; }
  int retries() const { return retries_; }
  bool retry_exceptions() const { return after_exceptions_; }
  bool after_exceptions() const { return after_exceptions_; }
  std::chrono::nanoseconds timeout() const { return deadline_; }
  std::chrono::nanoseconds deadline() const { return deadline_; }

 private:
  std::optional<Resources> resources_;  // else one CPU
  std::string node_;
  int retries_ = 3;
  bool after_exceptions_ = false;
  std::chrono::nanoseconds deadline_{0};
};

namespace detail {

void submit_function(Lane& lane, const FunctionOptions& options, Piece* piece);

template <class... A>
inline constexpr bool begins_with_options = false;
template <class First, class... A>
inline constexpr bool begins_with_options<First, A...> = std::is_same_v<std::decay_t<First>, FunctionOptions>;

}  // namespace detail

namespace detail {

template <auto F>
auto submit_now(const FunctionOptions& options, typename MethodTraits<decltype(F)>::Arguments arguments) {
  Lane& lane = calling_lane();
  auto* piece = new PieceOf<Functions, F>(lane, std::move(arguments));
  auto future = piece->future();
  piece->method = Listed<F>::entry.number();
  submit_function(lane, options, piece);
  return future;
}

}  // namespace detail

template <auto F, class... A>
auto submit(const FunctionOptions& options, A&&... arguments) {
  using Piece = detail::PieceOf<detail::Functions, F>;
  using Arguments = typename Piece::Arguments;
  static_assert(!std::is_member_function_pointer_v<decltype(F)>,
                "a method runs in an actor: spawn one, or use troupe::ActorPool");
  if constexpr ((detail::is_waited<A> || ...)) {
    return detail::when_there<F>(
        options,
        [](const FunctionOptions& left, auto&&... value) {
          return submit<F>(left, std::forward<decltype(value)>(value)...);
        },
        std::forward<A>(arguments)...);
  } else {
    Arguments values = detail::arguments_for<F>(std::forward<A>(arguments)...);
    if constexpr (detail::Recomputable<typename Piece::R>::possible &&
                  std::is_copy_constructible_v<Arguments>) {
      if (options.retries() > 0) {
        auto call = [options](std::chrono::milliseconds limit, const Arguments& again) {
          FunctionOptions now = options;
          if (limit.count() > 0) now.deadline(detail::shorter(options.deadline(), limit));
          return detail::submit_now<F>(now, again);
        };
        return detail::with_origin<typename Piece::R>(options.retries(), std::move(values), std::move(call));
      }
    }
    return detail::submit_now<F>(options, std::move(values));
  }
}

template <auto F, class... A>
requires(!detail::begins_with_options<A...>) auto submit(A&&... arguments) {
  static const FunctionOptions usual;
  return submit<F>(usual, std::forward<A>(arguments)...);
}

// The function's results for all elements of a range, in their order; it may have no end:
//
//   for (long hits : troupe::results_of<&sample>(troupe::numbers_from(1)))
//     if (enough(sum += hits)) break;  // what runs for later elements is cancelled
template <auto F, class Range>
auto results_of(const FunctionOptions& options, Range&& pieces, ResultOrder order = ResultOrder::input) {
  auto call = [options](auto&& piece) { return submit<F>(options, std::forward<decltype(piece)>(piece)); };
  return detail::Mapped<Range, decltype(call)>(std::forward<Range>(pieces), call, order);
}
template <auto F, class Range>
requires(!detail::begins_with_options<Range>) auto results_of(Range&& pieces,
                                                              ResultOrder order = ResultOrder::input) {
  return results_of<F>(FunctionOptions(), std::forward<Range>(pieces), order);
}

}  // namespace troupe
