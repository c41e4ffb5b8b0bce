// Raises KeyboardInterrupt in a function that has been canceled. A signal of its own wakes the main thread,
// so that the function may do anything with SIGINT. See troupe._worker.
#pragma once

#include "runtime/call/invocation.h"

namespace troupe::python {

// Encloses the Python code of a function, on the main thread.
class Cancelable {
 public:
  explicit Cancelable(const Invocation& function);
  ~Cancelable();
  Cancelable(const Cancelable&) = delete;
};

int interrupt_signal();
void interrupt(const Invocation& canceled);  // Requires the lane's lock.
// Returns true once if the running function has been canceled. An interrupted import leaves modules partially
// initialized, so the worker then takes no more functions.
bool take_interrupt(bool is_importing);

}  // namespace troupe::python
