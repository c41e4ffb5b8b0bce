// A range of arguments, and the results of a call for each.
//
// Owner and thread: the loop that reads it.
#pragma once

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
  of_pieces = input,
  as_done = completion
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

// The results of a range of pieces, some of which are under way ahead of the reader. Range: a reference to
// the caller's, or a value of this one's own.
template <class Range, class Submit>
class Mapped {
 public:
  static constexpr std::size_t kAhead = 4096;  // pieces under way or waiting
  using At = decltype(std::begin(std::declval<Range&>()));
  using Call = std::invoke_result_t<Submit&, decltype(*std::declval<At&>())>;
  using R = Stored<decltype(std::declval<Call&>().get())>;

  Mapped(Range range, Submit submit, ResultOrder order)
      : range_(std::forward<Range>(range)),
        submit_(std::move(submit)),
        in_order_(order == ResultOrder::input) {}
  ~Mapped() {
    for (auto& [number, call] : calls_) call.cancel();  // nobody reads on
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
  std::optional<R> next() {
    if (!at_) at_.emplace(std::begin(range_));
    for (; calls_.size() < kAhead && *at_ != std::end(range_); ++*at_, ++number_) {
      const Call& call = calls_.emplace(number_, submit_(**at_)).first->second;
      if (!in_order_) endings_.add(*call.state(), number_);
    }
    if (calls_.empty()) return std::nullopt;
    auto at = in_order_ ? calls_.begin() : calls_.find(*endings_.next(0));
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
  std::size_t number_ = 0;  // of the next piece
  std::map<std::size_t, Call> calls_;
  Endings endings_;  // goes before the calls do
};

}  // namespace detail

// The numbers from `first` on, up to `last` if it is given: a range for results_of() and map().
template <class N>
detail::Counted<N> numbers_from(N first, N last = std::numeric_limits<N>::max()) {
  return {first, last};
}

}  // namespace troupe
