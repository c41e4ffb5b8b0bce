// Waits for some of many futures while the others keep running.
//
//   std::size_t i = troupe::wait_any(running);                       // running[i] is ready.
//   for (troupe::Future<long>& done : troupe::as_completed(calls))   // In the order of completion.
//     sum += done.get();
//
// The caller keeps ownership of the futures. Any thread. An actor that waits in this way can be canceled.
#pragma once

#include <chrono>
#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "troupe/future.h"

namespace troupe {

namespace detail {

// Reports calls in the order in which they finish. The waiter owns it, and must keep the calls alive.
class Endings {
 public:
  Endings();
  ~Endings();
  Endings(const Endings&) = delete;
  Endings& operator=(const Endings&) = delete;

  void add(CallState& state, std::size_t tag);
  bool any() const;  // Returns whether next() would return without waiting.
  // Waits for the next call. Returns nothing once `limit` (steady nanoseconds, or 0 for none) has passed.
  std::optional<std::size_t> next(std::int64_t limit);

 private:
  class Watch;
  Owned<Watch> watch_;
};

// Waits for one of the states, and ignores null entries. Throws InvalidArgument if all are null.
std::optional<std::size_t> wait_for_one(const std::vector<CallState*>& states, std::int64_t limit);

template <class R>
std::vector<CallState*> states_of(const std::vector<Future<R>>& futures) {
  std::vector<CallState*> out;
  out.reserve(futures.size());
  for (const Future<R>& future : futures) out.push_back(future.valid() ? future.state().get() : nullptr);
  return out;
}

}  // namespace detail

// Waits until one future has a value or an error, and returns its index. Futures whose result was taken are
// ignored. Throws InvalidArgument if none remains. Unlike as_completed(), its cost grows with their number.
// Of several ready futures, it returns the one that earlier calls have skipped most often.
template <class R>
std::size_t wait_any(const std::vector<Future<R>>& running) {
  return *detail::wait_for_one(detail::states_of(running), 0);
}

// Like the above, but returns nothing if no future is ready within `limit`.
template <class R>
std::optional<std::size_t> wait_any(const std::vector<Future<R>>& running, std::chrono::nanoseconds limit) {
  return detail::wait_for_one(detail::states_of(running), detail::limit_after(limit));
}

namespace detail {

// A range of futures in the order of their completion.
template <class R>
class Completed {
 public:
  explicit Completed(std::vector<Future<R>>& calls) : calls_(&calls) { begin_all(); }
  explicit Completed(std::vector<Future<R>>&& calls) : own_(std::move(calls)), calls_(&own_) { begin_all(); }
  Completed(const Completed&) = delete;
  Completed& operator=(const Completed&) = delete;

  class Iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = Future<R>;
    using difference_type = std::ptrdiff_t;
    using pointer = Future<R>*;
    using reference = Future<R>&;

    Iterator() = default;
    explicit Iterator(Completed* from) : from_(from) { ++*this; }
    Future<R>& operator*() const { return (*from_->calls_)[at_]; }
    Future<R>* operator->() const { return &**this; }
    Iterator& operator++() {
      if (from_->left_ == 0) {
        from_ = nullptr;
      } else {
        --from_->left_;
        at_ = *from_->endings_.next(0);
      }
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(const Iterator& other) const { return from_ == other.from_; }

   private:
    Completed* from_ = nullptr;
    std::size_t at_ = 0;
  };
  Iterator begin() { return Iterator(this); }
  Iterator end() { return {}; }

 private:
  void begin_all() {
    for (std::size_t i = 0; i < calls_->size(); ++i) {
      if (!(*calls_)[i].valid()) continue;
      ++left_;
      endings_.add(*(*calls_)[i].state(), i);
    }
  }

  std::vector<Future<R>> own_;
  std::vector<Future<R>>* calls_;
  std::size_t left_ = 0;
  Endings endings_;  // It must be destroyed before the futures.
};

}  // namespace detail

// The vector must not change during the iteration, except that results may be taken.
template <class R>
detail::Completed<R> as_completed(std::vector<Future<R>>& calls) {
  return detail::Completed<R>(calls);
}
template <class R>
detail::Completed<R> as_completed(std::vector<Future<R>>&& calls) {
  return detail::Completed<R>(std::move(calls));
}

}  // namespace troupe
