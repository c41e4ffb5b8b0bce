#include "runtime/worker/worker_exit.h"

#include <cxxabi.h>

#include <cstdlib>

#include "core/base/thread_sanitizer.h"

namespace troupe {

// Identifies this executable or plugin to the C library.
[[gnu::visibility("hidden")]] extern char own_module __asm__("__dso_handle");

namespace {

// Libraries are initialized after the program's own files, so the stage `in_main` begins just before main().
enum class ExitStage { initializing, in_main, in_worker, exiting_worker };
constinit ExitStage exit_stage = ExitStage::initializing;

[[gnu::constructor]] void note_start_of_main() { exit_stage = ExitStage::in_main; }

void run_exit_handler(void* handler) { reinterpret_cast<void (*)()>(handler)(); }

void run_drivers_exit_handler(void* handler) {
  if (exit_stage != ExitStage::exiting_worker) run_exit_handler(handler);
}

}  // namespace

void begin_worker_exit_handlers() { exit_stage = ExitStage::in_worker; }

void exit_worker() {
  tsan::ProgramScope shown;
  exit_stage = ExitStage::exiting_worker;
  std::exit(0);
}

}  // namespace troupe

// Like the C library's definition, it is private to each executable or shared library.
__asm__(".hidden atexit");
extern "C" int atexit(void (*handler)()) noexcept {
  bool is_drivers = troupe::exit_stage == troupe::ExitStage::in_main;
  return abi::__cxa_atexit(is_drivers ? troupe::run_drivers_exit_handler : troupe::run_exit_handler,
                           reinterpret_cast<void*>(handler), &troupe::own_module);
}
