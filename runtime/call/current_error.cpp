// Turns the exception being handled into an Error: its type, message, and the stack at the throw.
//
// The stack is taken where exceptions are thrown, by standing in front of the C++ runtime's __cxa_throw; only
// while an actor's code runs, so that other code pays one test.
#include <cxxabi.h>
#include <dlfcn.h>
#include <execinfo.h>
#include <fmt/core.h>

#include <cstdlib>
#include <exception>
#include <typeinfo>

#include "core/base/throws_error.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/backtrace.h"
#include "runtime/call/class_table.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/call/own_exceptions.h"

namespace troupe {
namespace {

constexpr int kMostFrames = 24;

struct ThrowSite {
  void* frames[kMostFrames];
  int count = 0;
};
thread_local ThrowSite last_throw;

// Describes the exceptions that std::throw_with_nested() has put inside the one being handled.
std::string nested_exceptions_text() {
  constexpr int kMaxNestedExceptions = 16;
  std::string text;
  std::exception_ptr next = std::current_exception();
  for (int depth = 0; next && depth <= kMaxNestedExceptions; ++depth) {
    try {
      std::rethrow_exception(std::exchange(next, nullptr));
    } catch (const std::nested_exception& outer) {
      next = outer.nested_ptr();
      if (depth > 0) text += fmt::format("\n  caused by: {}", exception_text());
    } catch (...) {
      if (depth > 0) text += fmt::format("\n  caused by: {}", exception_text());
    }
  }
  return text;
}

}  // namespace

Error current_error() {
  Error error(ErrorKind::actor_error, "");
  if (const std::type_info* type = abi::__cxa_current_exception_type())
    error.type = readable_type(type->name());
  try {
    throw;
  } catch (const ForeignException& e) {
    return e.error();
  } catch (const ThrowsError& e) {
    error.message = e.error().message;
    error.cause = std::make_shared<const Error>(e.error());
  } catch (...) {
    error.message = exception_text();
  }
  save_exception(error);
  error.message += nested_exceptions_text();
  error.backtrace = describe_frames({last_throw.frames, static_cast<std::size_t>(last_throw.count)});
  last_throw.count = 0;
  return error;
}

}  // namespace troupe

extern "C" {

// It is weak, so that a static C++ runtime, such as that of the Python extension, replaces it.
__attribute__((noreturn, weak, visibility("default"))) void __cxa_throw(void* thrown, void* type,
                                                                        void (*destroy)(void*)) {
  using Throw = void (*)(void*, void*, void (*)(void*));
  static const Throw next = reinterpret_cast<Throw>(::dlsym(RTLD_NEXT, "__cxa_throw"));
  if (troupe::current().cell != nullptr) {
    troupe::last_throw.count = ::backtrace(troupe::last_throw.frames, troupe::kMostFrames);
  }
  next(thrown, type, destroy);
  std::abort();
}
}
