// Streams: a method that returns Generator<T> yields values one by one, and its caller reads them as a
// Stream<T>. The generator runs only as far ahead as the reader has given credit (kStreamWindow items or
// kStreamWindowBytes), so a
// slow reader holds it back. While it waits for credit the actor serves other calls. Dropping the Stream ends
// the generator.
#pragma once

#include <coroutine>
#include <deque>
#include <exception>
#include <mutex>
#include <optional>
#include <utility>

#include "runtime/call/stream_window.h"
#include "troupe/detail/conversions.h"
#include "troupe/task.h"

namespace troupe {

inline constexpr std::uint32_t kStreamWindow = 64;

template <class T>
class [[nodiscard]] Generator {
 public:
  struct promise_type : detail::TaskPromiseBase<void> {
    T* yielded = nullptr;
    auto get_return_object() { return Generator(std::coroutine_handle<promise_type>::from_promise(*this)); }
    void return_void() {}
    struct Yield {
      bool await_ready() const noexcept { return false; }
      void await_suspend(std::coroutine_handle<promise_type> handle) noexcept {
        detail::FinalAwaiter::schedule_here(handle.promise().end.completion);
      }
      void await_resume() const noexcept {}
    };
    Yield yield_value(T& value) {
      yielded = &value;
      return {};
    }
    Yield yield_value(T&& value) {
      yielded = &value;
      return {};
    }
    template <class Derived>
      requires(detail::slices<T, std::remove_cvref_t<Derived>>())
    Yield yield_value(Derived&&) {
      cannot_send::sliced<std::remove_cvref_t<Derived>, T>();
      return {};
    }
  };

  explicit Generator(std::coroutine_handle<promise_type> handle) : handle_(handle) {}
  Generator(Generator&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Generator() {
    if (handle_) handle_.destroy();
  }

  // For the runtime: `at_each` is scheduled after each yield and at the end.
  void resume(detail::Hook* at_each) {
    handle_.promise().yielded = nullptr;
    handle_.promise().end.completion = at_each;
    handle_.resume();
  }
  bool finished() const { return handle_.done(); }
  T* yielded() const { return handle_.promise().yielded; }
  void rethrow() const {
    if (handle_.promise().failure) std::rethrow_exception(handle_.promise().failure);
  }

 private:
  std::coroutine_handle<promise_type> handle_;
};

namespace detail {

void grant_credit(CallState& state, std::uint32_t items);

// The reader's side. Items arrive under the lane's baton and are taken by any thread.
template <class T>
class StreamState final : public CallState, public Runnable {
 public:
  explicit StreamState(Lane& lane) : CallState(lane) {
    retain();  // for the continuation that this is
    set_continuation(this);
  }

  Future<std::optional<T>> next() {
    auto reader = Ref<Reading>::adopt(new Reading(lane(), nullptr));
    bool wait = false, busy = false;
    {
      std::lock_guard lock(mutex_);
      busy = waits();
      wait = !busy && items_.empty() && !ended_;
      if (wait) wait_for_item(reader);
    }
    if (busy) {
      run_on(lane(), [reader] { reader->fail(another_waits()); });
    } else if (!wait) {
      run_on(lane(), [self = Ref<StreamState>::share(this), reader] { self->serve(reader); });
    }
    return Future<std::optional<T>>(Ref<FutureState<std::optional<T>>>::adopt(reader.leave()));
  }

  std::optional<std::uint64_t> items() const override { return received_; }
  void take_item(Reader& item) override {
    ++received_;
    static_assert(codec_internal::can_create<T>());
    std::uint64_t size = stream_item_size(item.remaining(), item.attachments());
    T value = T();
    codec_internal::read(item, value);
    Ref<Reading> reader;
    {
      std::lock_guard lock(mutex_);
      items_.push_back(std::move(value));
      sizes_.push_back(size);
      std::swap(reader, reader_);
    }
    if (reader) serve(reader);
  }

  // The call has ended.
  void run() override {
    Ref<Reading> reader;
    {
      std::lock_guard lock(mutex_);
      ended_ = true;
      std::swap(reader, reader_);
    }
    if (reader) serve(reader);
    release();
  }
  void discard() override { release(); }

 protected:
  void decode_value(Reader&) override {}

 private:
  using Reading = LaterState<std::optional<T>>;
  bool waits() const { return reader_ && !reader_->done(); }
  static Error another_waits() {
    return Error(ErrorKind::invalid_argument, "next() was called while another next() is pending");
  }
  void wait_for_item(const Ref<Reading>& reader) {
    reader->follow(this);
    reader_ = reader;
  }
  // On the lane: gives the reader the next item, or the end. One that was cancelled takes no item along.
  void serve(const Ref<Reading>& reader) {
    if (reader->done()) return;
    std::optional<T> item;
    std::uint32_t grant = 0;
    bool busy = false;
    {
      std::lock_guard lock(mutex_);
      busy = waits();
      if (!busy && items_.empty() && !ended_) return wait_for_item(reader);
      if (!busy && !items_.empty()) {
        item.emplace(std::move(items_.front()));
        items_.pop_front();
        taken_bytes_ += sizes_.front();
        sizes_.pop_front();
        if (++taken_ == kStreamWindow / 2 || taken_bytes_ >= kStreamWindowBytes / 4) {
          grant = std::exchange(taken_, 0);
          taken_bytes_ = 0;
        }
      }
    }
    reader->follow(nullptr);
    if (busy) {
      reader->fail(another_waits());
    } else if (!item && status() == kFailed) {
      reader->fail(error());
    } else {
      reader->value.emplace(std::move(item));
      reader->finish_value();
    }
    if (grant > 0) grant_credit(*this, grant);
  }

  std::mutex mutex_;
  std::deque<T> items_;
  Ref<Reading> reader_;
  std::deque<std::uint64_t> sizes_;  // Of the items.
  std::uint32_t taken_ = 0;
  std::uint64_t taken_bytes_ = 0;
  std::uint64_t received_ = 0;  // under the baton
  bool ended_ = false;
};

}  // namespace detail

// Move-only, one reader; any thread. Failures of the method show in next() after the items before them.
template <class T>
class [[nodiscard]] Stream {
 public:
  explicit Stream(Ref<detail::StreamState<T>> state) : state_(std::move(state)) {}
  Stream(Stream&&) noexcept = default;
  Stream& operator=(Stream&&) noexcept = default;
  ~Stream() {
    if (state_ && !state_->done()) detail::cancel(*state_);
  }

  Future<std::optional<T>> next_async() { return state_->next(); }
  std::optional<T> next() { return state_->next().get(); }  // nullopt at the end

  // for (T& item : stream)
  class Iterator {
   public:
    Iterator() = default;
    explicit Iterator(Stream* stream) : stream_(stream) { ++*this; }
    T& operator*() { return *item_; }
    Iterator& operator++() {
      item_ = stream_->next();
      if (!item_) stream_ = nullptr;
      return *this;
    }
    bool operator==(const Iterator& other) const { return stream_ == other.stream_; }

   private:
    Stream* stream_ = nullptr;
    std::optional<T> item_;
  };
  Iterator begin() { return Iterator(this); }
  Iterator end() { return {}; }

 private:
  Ref<detail::StreamState<T>> state_;
};

}  // namespace troupe
