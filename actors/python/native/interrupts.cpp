#include "actors/python/native/interrupts.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <csignal>

#include "actors/api/workers/function_worker.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe::python {
namespace {

constinit const Invocation* cancelable_function = nullptr;  // The lane's lock guards it.
constinit std::atomic<bool> owes_interrupt{false};
constinit bool has_interrupted_import = false;  // Only the main thread uses it.

}  // namespace

Cancelable::Cancelable(const Invocation& function) {
  Inside inside;
  cancelable_function = &function;
  if (function.cancelled) interrupt(function);
}

Cancelable::~Cancelable() {
  Inside inside;
  if (has_interrupted_import) {
    if (auto* worker = detail::FunctionWorker::of(current().cell)) worker->take_no_more_functions();
  }
  cancelable_function = nullptr;
  owes_interrupt.store(false, std::memory_order_relaxed);
}

int interrupt_signal() { return SIGRTMAX - 4; }  // `troupe stack` uses the next one.

void interrupt(const Invocation& canceled) {
  if (&canceled != cancelable_function) return;
  owes_interrupt = true;
  ::syscall(SYS_tgkill, ::getpid(), ::getpid(), interrupt_signal());
}

bool take_interrupt(bool is_importing) {
  if (!owes_interrupt.exchange(false)) return false;
  has_interrupted_import |= is_importing;
  return true;
}

}  // namespace troupe::python
