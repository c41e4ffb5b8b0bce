// Runs a command to completion and captures its output. Thread-safe. It blocks, so it is not for the control
// thread.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe {

struct CaptureOptions {
  std::string input;
  std::vector<std::string> environment;  // The complete environment, as NAME=value.
  std::chrono::seconds limit{30};
  std::string directory = {};  // The default is the current directory.
};

struct CapturedOutput {
  int wait_status = 0;
  std::string output;
  std::string errors;
};

// Searches PATH for the first word of `command`, which must not be empty. Fails if the command cannot start,
// or with unavailable if it exceeds the limit, in which case its process group is killed. Errors contain
// neither arguments nor output.
Result<CapturedOutput> capture_command(const std::vector<std::string>& command, const CaptureOptions& how);

}  // namespace troupe
