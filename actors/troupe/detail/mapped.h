// Maps a range of arguments to the results of one call for each.
//
// Owner and thread: the loop that reads it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <type_traits>
#include <utility>

#include "troupe/wait.h"

namespace troupe {

enum class ResultOrder {
  input,       // Results come in the order of the input range.
  completion,  // Each result comes as soon as it is ready.
};

// Options of results_of() and ActorPool::map().
class MapOptions {
 public:
  // Sets the order of the results (default: ResultOrder::input).
  MapOptions& order(ResultOrder value) {
    order_ = value;
    return *this;
  }
  // Limits the calls that have been submitted but whose results have not been read. By default, the window
  // starts at 64 and doubles, up to 4,096, while the reader has to wait. Throws InvalidArgument for 0.
  MapOptions& window(std::size_t calls);

  ResultOrder order() const { return order_; }
  std::optional<std::size_t> window() const { return window_; }

 private:
  ResultOrder order_ = ResultOrder::input;
  std::optional<std::size_t> window_;
};

namespace detail {

template <class N>
class Counted {
 public:
  Counted(N first, N last) : first_(first), last_(last) {}
  class Iterator {
   public:
    explicit Iterator(N at) : at_(at) {}
    N operator*() const { return at_; }
    Iterator& operator++() { return ++at_, *this; }
    bool operator==(const Iterator& other) const { return at_ == other.at_; }

   private:
    N at_;
  };
  Iterator begin() const { return Iterator(first_); }
  Iterator end() const { return Iterator(last_); }

 private:
  N first_, last_;
};

// The results of a range of calls, some of which run ahead of the reader. `Range` is either a reference to
// the caller's range or a value that this object owns.
template <class Range, class Submit>
class Mapped {
 public:
  using At = decltype(std::begin(std::declval<Range&>()));
  using Call = std::invoke_result_t<Submit&, decltype(*std::declval<At&>())>;
  using R = Stored<decltype(std::declval<Call&>().get())>;

  Mapped(Range range, Submit submit, const MapOptions& options)
      : range_(std::forward<Range>(range)),
        submit_(std::move(submit)),
        in_order_(options.order() == ResultOrder::input),
        window_(options.window().value_or(kFirstWindow)),
        max_window_(options.window().value_or(kMaxWindow)) {}
  ~Mapped() {
    for (auto& [number, call] : calls_) call.cancel();  // Their results will not be read.
  }
  Mapped(const Mapped&) = delete;
  Mapped& operator=(const Mapped&) = delete;

  class Iterator {
   public:
    Iterator() = default;
    explicit Iterator(Mapped* from) : from_(from) { ++*this; }
    R& operator*() { return *value_; }
    Iterator& operator++() {
      value_ = from_->next();
      if (!value_) from_ = nullptr;
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(const Iterator& other) const { return from_ == other.from_; }

   private:
    Mapped* from_ = nullptr;
    std::optional<R> value_;
  };
  Iterator begin() { return Iterator(this); }
  Iterator end() { return {}; }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::size_t kFirstWindow = 64;
  static constexpr std::size_t kMaxWindow = 4096;
  static constexpr std::chrono::milliseconds kSlowSource{1};
  static constexpr std::chrono::seconds kGrowthInterval{1};

  bool has_result() {
    return !calls_.empty() && (in_order_ ? calls_.begin()->second.state()->done() : endings_.any());
  }

  // Reading an element may block, so it is done only when the element is needed. A finished result takes
  // precedence over a slow source.
  void fill_window() {
    while (calls_.size() < window_ && !is_exhausted_ && !(is_source_slow_ && has_result())) {
      Clock::time_point start = Clock::now();
      if (at_)
        ++*at_;
      else
        at_.emplace(std::begin(range_));
      is_source_slow_ = Clock::now() - start > kSlowSource;
      is_exhausted_ = !(*at_ != std::end(range_));
      if (is_exhausted_) return;
      const Call& call = calls_.emplace(number_, submit_(**at_)).first->second;
      if (!in_order_) endings_.add(*call.state(), number_);
      ++number_;
    }
  }

  // Returns the number of the next result. A larger window may help as long as the reader has to wait.
  std::size_t wait_for_result() {
    while (!is_exhausted_ && window_ < max_window_ && !has_result()) {
      window_ = std::min(2 * window_, max_window_);
      fill_window();
      if (in_order_)
        calls_.begin()->second.wait_for(kGrowthInterval);
      else if (auto number = endings_.next(limit_after(kGrowthInterval)))
        return *number;
    }
    return in_order_ ? calls_.begin()->first : endings_.next(0).value();
  }

  std::optional<R> next() {
    fill_window();
    if (calls_.empty()) return std::nullopt;
    auto at = calls_.find(wait_for_result());
    Call call = std::move(at->second);
    calls_.erase(at);
    if constexpr (std::is_void_v<decltype(call.get())>) {
      call.get();
      return R{};
    } else {
      return call.get();
    }
  }

  Range range_;
  Submit submit_;
  std::optional<At> at_;
  const bool in_order_;
  std::size_t window_;
  const std::size_t max_window_;
  bool is_exhausted_ = false;
  bool is_source_slow_ = false;
  std::size_t number_ = 0;  // The number of the next call.
  std::map<std::size_t, Call> calls_;
  Endings endings_;  // It must be destroyed before the calls.
};

template <class Range, class Submit, class... Fixed>
auto map_with_options(Range&& inputs, Submit submit, const MapOptions& options, Fixed&&... fixed) {
  auto call = [submit = std::move(submit), ... fixed = std::forward<Fixed>(fixed)](auto&& input) {
    return submit(std::forward<decltype(input)>(input), fixed...);
  };
  return Mapped<Range, decltype(call)>(std::forward<Range>(inputs), std::move(call), options);
}

template <class Range, class Submit>
auto map_over(Range&& inputs, Submit submit) {
  return map_with_options(std::forward<Range>(inputs), std::move(submit), MapOptions());
}

// `first` is either the options or the first fixed argument.
template <class Range, class Submit, class First, class... Fixed>
auto map_over(Range&& inputs, Submit submit, First&& first, Fixed&&... fixed) {
  if constexpr (std::is_same_v<std::decay_t<First>, MapOptions>)
    return map_with_options(std::forward<Range>(inputs), std::move(submit), first,
                            std::forward<Fixed>(fixed)...);
  else if constexpr (std::is_same_v<std::decay_t<First>, ResultOrder>)
    return map_with_options(std::forward<Range>(inputs), std::move(submit), MapOptions().order(first),
                            std::forward<Fixed>(fixed)...);
  else
    return map_with_options(std::forward<Range>(inputs), std::move(submit), MapOptions(),
                            std::forward<First>(first), std::forward<Fixed>(fixed)...);
}

}  // namespace detail

// Returns the numbers from `first` up to `last`, if that is given, as a range for results_of() and map().
template <class N>
detail::Counted<N> numbers_from(N first, N last = std::numeric_limits<N>::max()) {
  return {first, last};
}

}  // namespace troupe
