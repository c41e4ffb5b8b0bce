#include "runtime/worker/interpreter.h"

#include <utility>

namespace troupe {
namespace {

constinit Interpreter* installed_interpreter =
    nullptr;  // Threads may outlive main, so it is never destroyed.

}  // namespace

void install_interpreter(Interpreter interpreter) {
  if (installed_interpreter == nullptr) installed_interpreter = new Interpreter;
  *installed_interpreter = std::move(interpreter);
}

const Interpreter* interpreter() { return installed_interpreter; }

}  // namespace troupe
