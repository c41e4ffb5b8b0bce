// Hands results from any thread to Python, which waits for them on a file descriptor. Such a wait holds no
// GIL, ends on Ctrl-C, and is safe while the interpreter exits.
//
// Owner: shared pointers. Thread-safe, except that take() requires the GIL.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "actors/python/native/gil.h"
#include "core/os/fd.h"
#include "core/os/signals.h"

namespace troupe::python {

class Mailbox {
 public:
  using Letter = std::function<nb::object()>;  // It holds no Python object, and runs in take().

  Mailbox();
  int descriptor() const { return signal_.get(); }  // One read of 8 bytes succeeds for each letter.
  void post(Letter letter);
  nb::object take();

 private:
  UniqueFd signal_;
  std::mutex mutex_;
  std::deque<Letter> letters_;
};

struct PyMailbox {
  std::shared_ptr<Mailbox> mailbox = std::make_shared<Mailbox>();
};

// Runs `work(mailbox)` on a new thread, and posts the letter that it returns, or its exception. The mailbox
// expires when Python stops waiting.
template <class Work>
PyMailbox run_in_background(Work work) {
  PyMailbox result;
  thread_without_signals([weak = std::weak_ptr(result.mailbox), work = std::move(work)] {
    Mailbox::Letter letter;
    try {
      letter = work(weak);
    } catch (...) {
      letter = [failure = std::current_exception()]() -> nb::object { std::rethrow_exception(failure); };
    }
    if (auto mailbox = weak.lock()) mailbox->post(std::move(letter));
  }).detach();
  return result;
}

}  // namespace troupe::python
