// A piece of work that waits in a lane's own queue: an actor with mail, a continuation, a coroutine to
// resume. Only the thread that holds the lane's baton touches it.
#pragma once

namespace troupe {

// While it exists and is on, the continuations that this thread sets get Runnable::runs_during_methods.
class DuringMethods {
 public:
  explicit DuringMethods(bool is_on) : before_(is_on_) { is_on_ = is_on; }
  ~DuringMethods() { is_on_ = before_; }
  DuringMethods(const DuringMethods&) = delete;
  static bool is_on() { return is_on_; }

 private:
  static inline constinit thread_local bool is_on_ = false;
  bool before_;
};

class Runnable {
 public:
  virtual void run() = 0;
  // The lane ends: dispose of the work without running it.
  virtual void discard() = 0;

  // It runs no user code, so the attendant may run it while a method occupies the lane.
  bool runs_during_methods = false;

 protected:
  ~Runnable() = default;

 private:
  friend class ReadyQueue;
  Runnable* next_ready_ = nullptr;
};

class ReadyQueue {
 public:
  bool empty() const { return head_ == nullptr; }
  void push(Runnable* item) {
    item->next_ready_ = nullptr;
    may_run_during_methods_ |= item->runs_during_methods;
    if (tail_ != nullptr)
      tail_->next_ready_ = item;
    else
      head_ = item;
    tail_ = item;
  }
  Runnable* pop() {
    Runnable* item = head_;
    if (item != nullptr) {
      head_ = item->next_ready_;
      if (head_ == nullptr) tail_ = nullptr;
    }
    return item;
  }
  // Removes and returns the items that may run during a method. Both queues keep their order.
  ReadyQueue take_those_for_attendant() {
    ReadyQueue taken;
    if (!may_run_during_methods_) return taken;
    ReadyQueue rest;
    while (Runnable* item = pop()) (item->runs_during_methods ? taken : rest).push(item);
    *this = rest;
    return taken;
  }

 private:
  bool may_run_during_methods_ = false;
  Runnable* head_ = nullptr;
  Runnable* tail_ = nullptr;
};

}  // namespace troupe
