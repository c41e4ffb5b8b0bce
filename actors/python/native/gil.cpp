#include "actors/python/native/gil.h"

#include <atomic>
#include <mutex>
#include <vector>

#include "runtime/call/current.h"

namespace troupe::python {
namespace {

struct ReleaseQueue {
  std::mutex mutex;
  std::vector<std::shared_ptr<const void>> values;
};
constinit std::atomic<bool> has_releases{false};
constinit thread_local std::uint32_t session_of_wait = 0;

ReleaseQueue& release_queue() {
  static auto* const queue = new ReleaseQueue;
  return *queue;
}

void release_queued_values() {
  if (!has_releases.load(std::memory_order_relaxed)) return;
  std::vector<std::shared_ptr<const void>> values;
  std::lock_guard lock(release_queue().mutex);
  has_releases = false;
  values.swap(release_queue().values);
}

void check_for_interruption() {
  {
    nb::gil_scoped_acquire gil;
    if (PyErr_CheckSignals() != 0) throw nb::python_error();
  }
  expect_session(session_of_wait);
}

bool holds_gil() {
#ifdef Py_LIMITED_API
  return PyThreadState_GetDict() != nullptr;  // From Python 3.12 on, each thread has its own current state.
#else
  return PyGILState_Check() != 0;
#endif
}

}  // namespace

WithoutGil::WithoutGil()
    : interruptible_(is_worker() && current().cell == nullptr ? nullptr : check_for_interruption) {
  session_of_wait = current_session();
  state_ = PyEval_SaveThread();
}

WithoutGil::~WithoutGil() {
  PyEval_RestoreThread(state_);
  release_queued_values();
}

WithGil::WithGil() {
  // The thread keeps its state, and with it the values of threading.local.
  if (PyGILState_GetThisThreadState() == nullptr) {
    PyGILState_Ensure();
    PyEval_SaveThread();
  }
  state_ = PyGILState_Ensure();
  release_queued_values();
}

std::shared_ptr<const void> release_with_gil(std::shared_ptr<const void> value) {
  const void* address = value.get();
  return {address, [value = std::move(value)](const void*) mutable {
            if (Py_IsInitialized() != 0 && holds_gil()) return value.reset();
            std::lock_guard lock(release_queue().mutex);
            release_queue().values.push_back(std::move(value));
            has_releases = true;
          }};
}

nb::handle package_attribute(const char* module, const char* name) {
  return nb::object(nb::module_::import_((std::string("troupe.") + module).c_str()).attr(name)).release();
}

}  // namespace troupe::python
