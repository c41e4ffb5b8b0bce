// The rules for Python's global interpreter lock: a thread never waits with it, and the runtime's own threads
// take it only to run a call. The guards live on the stack.
#pragma once

#include <nanobind/nanobind.h>

#include <memory>

#include "actors/api/internal/interruptible.h"
#include "actors/python/native/session.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe::python {

namespace nb = nanobind;

// Releases the GIL around a use of the runtime. In a driver and on the main thread of a worker, its waits
// throw what a signal handler raises, and InvalidArgument after troupe.shutdown().
class WithoutGil {
 public:
  WithoutGil();
  ~WithoutGil();
  WithoutGil(const WithoutGil&) = delete;

 private:
  SessionUse use_;
  detail::Interruptible interruptible_;
  PyThreadState* state_;
};

template <class F>
auto without_gil(F f) {
  WithoutGil released;
  return f();
}

// Encloses Python code on a lane's thread.
class WithGil {
 public:
  WithGil();
  ~WithGil() { PyGILState_Release(state_); }
  WithGil(const WithGil&) = delete;

 private:
  Outside outside_;
  PyGILState_STATE state_;
};

// Takes a value whose destructor needs the GIL. Any thread may drop the result, and the value is destroyed
// when one of the guards next has the GIL.
std::shared_ptr<const void> release_with_gil(std::shared_ptr<const void> value);

// Returns an attribute of a module of this package. It is never released.
nb::handle package_attribute(const char* module, const char* name);

// Returns the result of an earlier call of this lambda, or calls it. Requires the GIL. The initializer of a
// static variable would deadlock if it released the GIL to a thread that then waited for the same variable.
template <class Find>
nb::handle cached(Find find) {
  static PyObject* found = nullptr;
  if (found == nullptr) found = find().ptr();
  return found;
}

}  // namespace troupe::python
