#include "runtime/worker/interpreter.h"

#include <mutex>
#include <utility>

namespace troupe {
namespace {

constinit Interpreter* installed_interpreter =
    nullptr;  // Threads may outlive main, so it is never destroyed.

std::mutex function_modules_mutex;

std::string& function_modules() {
  static auto* const modules = new std::string;
  return *modules;
}

}  // namespace

void install_interpreter(Interpreter interpreter) {
  if (installed_interpreter == nullptr) installed_interpreter = new Interpreter;
  *installed_interpreter = std::move(interpreter);
}

const Interpreter* interpreter() { return installed_interpreter; }

void preload_for_functions(std::string modules) {
  std::lock_guard lock(function_modules_mutex);
  function_modules() = std::move(modules);
}

std::string preloaded_for_functions() {
  if (interpreter() == nullptr) return {};
  std::lock_guard lock(function_modules_mutex);
  return function_modules();
}

}  // namespace troupe
