#include "actors/python/native/mailbox.h"

#include <sys/eventfd.h>

#include <cerrno>

#include "troupe/errors.h"

namespace troupe::python {

Mailbox::Mailbox() : signal_(::eventfd(0, EFD_SEMAPHORE | EFD_CLOEXEC)) {
  if (!signal_) throw_failure(system_error(errno, "cannot create an eventfd"));
}

void Mailbox::post(Letter letter) {
  {
    std::lock_guard lock(mutex_);
    letters_.push_back(std::move(letter));
  }
  ::eventfd_write(signal_.get(), 1);
}

nb::object Mailbox::take() {
  std::unique_lock lock(mutex_);
  Letter letter = std::move(letters_.at(0));
  letters_.pop_front();
  lock.unlock();
  return letter();
}

}  // namespace troupe::python
