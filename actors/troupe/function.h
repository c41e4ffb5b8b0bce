// Remote functions (tasks). A free function, static method or lambda without captures runs on any node with
// free resources.
//
//   long hits(long samples, int seed);
//
//   troupe::Future<long> count = troupe::submit<&hits>(1'000'000, seed);
//   auto on_a_gpu = troupe::submit<&train>(troupe::FunctionOptions().gpus(1).retries(0), model);
//
// Functions run in reusable worker processes. Static variables persist between functions in one worker, but
// may be lost at any time. A function that waits lends its CPUs. A function is retried if its process or node
// dies, or if an object that it returned is lost, so it can run more than once. An argument may be a future.
// A function prefers the node that has the objects in its arguments, and starts when they are in memory
// there.
//
// submit() is thread-safe and also works in functions and actors. The future throws ActorError if the
// function threw, and Infeasible if no node could ever run it.
#pragma once

#include <chrono>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/base/resources.h"
#include "troupe/detail/arguments.h"
#include "troupe/detail/function_list.h"
#include "troupe/detail/mapped.h"
#include "troupe/detail/piece.h"
#include "troupe/future.h"
#include "troupe/handle.h"

namespace troupe {

class PlacementGroup;

class FunctionOptions {
 public:
  // Reserve resources while the function runs, in steps of 1/10,000 (default: one CPU).
  FunctionOptions& cpus(double value) { return resource("cpu", value); }
  FunctionOptions& gpus(double value) { return resource("gpu", value); }
  FunctionOptions& memory(double bytes) { return resource("memory", bytes); }
  FunctionOptions& resource(const std::string& name, double amount);
  // Requires the named node (default: any node).
  FunctionOptions& node(std::string name) {
    node_ = std::move(name);
    return *this;
  }
  // Sets an environment variable, as ActorOptions::env() does. Only functions with the same variables share a
  // worker process.
  FunctionOptions& env(const std::string& name, const std::string& value);
  // Takes the resources from one bundle of a placement group, or from any of its bundles (default: no group).
  FunctionOptions& bundle(const PlacementGroup& group, int index);
  FunctionOptions& bundle(const PlacementGroup& group);
  // Sets the max retries after a process or node dies. 0 is at most once, and -1 is unlimited (default: 3).
  FunctionOptions& retries(int n) {
    retries_ = n < 0 ? std::numeric_limits<int>::max() : n;
    return *this;
  }
  // Also retries when the function throws (default: off).
  FunctionOptions& retry_exceptions(bool value = true) {
    after_exceptions_ = value;
    return *this;
  }
  // Fails with DeadlineExceeded this long after it was submitted. Default: none.
  FunctionOptions& timeout(std::chrono::nanoseconds value) {
    deadline_ = std::max(value, std::chrono::nanoseconds(1));
    return *this;
  }

  const Resources& resources() const;
  const std::string& node() const { return node_; }
  const GangSeat& seat() const { return seat_; }
  const std::vector<std::string>& env() const { return variables_; }  // The entries are NAME=value.
  int retries() const { return retries_; }
  bool retry_exceptions() const { return after_exceptions_; }
  std::chrono::nanoseconds timeout() const { return deadline_; }

 private:
  std::optional<Resources> resources_;  // The default is one CPU.
  std::string node_;
  GangSeat seat_;
  int retries_ = 3;
  bool after_exceptions_ = false;
  std::chrono::nanoseconds deadline_{0};
  std::vector<std::string> variables_;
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
auto submit_now(const FunctionOptions& options, typename MethodTraits<decltype(F)>::Arguments arguments,
                std::unique_ptr<LineageRequest> lineage = nullptr) {
  Lane& lane = calling_lane();
  auto* piece = new PieceOf<Functions, F>(lane, std::move(arguments));
  auto future = piece->future();
  piece->method = Listed<F>::entry.number();
  piece->lineage = std::move(lineage);
  submit_function(lane, options, piece);
  return future;
}

using RepeatFunction = Future<ResultObjects> (*)(const FunctionOptions& options, Reader& arguments);
// Returns null if the options allow no retries.
std::unique_ptr<LineageRequest> function_lineage(const FunctionOptions& options, RepeatFunction repeat);

template <auto F>
Future<ResultObjects> repeat_function(const FunctionOptions& options, Reader& arguments) {
  using Piece = PieceOf<Functions, F>;
  return submit_now<F>(options, decode_tuple<typename Piece::Arguments>(arguments))
      .then([](typename Piece::R result) { return objects_in(result); });  // NOLINT(*-value-param)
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
        detail::NoTurn(), options,
        [](const FunctionOptions& left, auto&&... value) {
          return submit<F>(left, std::forward<decltype(value)>(value)...);
        },
        std::forward<A>(arguments)...);
  } else {
    Arguments values = detail::arguments_for<F>(std::forward<A>(arguments)...);
    if constexpr (detail::may_hold_objects<typename Piece::R>())
      return detail::submit_now<F>(options, std::move(values),
                                   detail::function_lineage(options, &detail::repeat_function<F>));
    else
      return detail::submit_now<F>(options, std::move(values));
  }
}

template <auto F, class... A>
  requires(!detail::begins_with_options<A...>)
auto submit(A&&... arguments) {
  static const FunctionOptions usual;
  return submit<F>(usual, std::forward<A>(arguments)...);
}

// Explains the mistake of passing the function as an argument. Every other overload is a better match.
template <class = void>
__attribute__((
    unavailable("the function is a template argument, as in submit<&f>(x), and a lambda cannot have "
                "captures: pass them as arguments"))) void
submit(...);

// Submits F(element, fixed…) for each element of a range, which may be unbounded, and returns a range of the
// results. A MapOptions or a ResultOrder may precede the fixed arguments.
//
//   for (long hits : troupe::results_of<&sample>(troupe::numbers_from(1)))
//     if (enough(sum += hits)) break;  // This cancels the functions for later elements.
template <auto F, class Range, class... A>
auto results_of(const FunctionOptions& options, Range&& inputs, A&&... options_and_fixed) {
  auto call = [options](auto&&... arguments) {
    return submit<F>(options, std::forward<decltype(arguments)>(arguments)...);
  };
  return detail::map_over(std::forward<Range>(inputs), call, std::forward<A>(options_and_fixed)...);
}
template <auto F, class Range, class... A>
  requires(!detail::begins_with_options<Range>)
auto results_of(Range&& inputs, A&&... options_and_fixed) {
  return results_of<F>(FunctionOptions(), std::forward<Range>(inputs), std::forward<A>(options_and_fixed)...);
}
// These two also accept {} as the order.
template <auto F, class Range>
auto results_of(const FunctionOptions& options, Range&& inputs, ResultOrder order) {
  return results_of<F>(options, std::forward<Range>(inputs), MapOptions().order(order));
}
template <auto F, class Range>
  requires(!detail::begins_with_options<Range>)
auto results_of(Range&& inputs, ResultOrder order) {
  return results_of<F>(std::forward<Range>(inputs), MapOptions().order(order));
}

}  // namespace troupe
