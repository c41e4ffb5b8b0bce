// Runs a provider's command to completion. It blocks, so use a background thread (core/control/background.h).
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe::gcs {

struct CommandOptions {
  std::string input;
  std::chrono::seconds limit{30};
  std::vector<std::string> unset_prefixes;  // Variables that start with one of these are not passed on.
  std::string failure_text;  // If standard error contains this text, the command fails even with status 0.
};

// Returns the command's standard output. The command does not get this cluster's token. Fails with
// unavailable if the command exceeded the limit and was killed, in which case it may have taken effect. Other
// errors quote the last line of its output.
Result<std::string> run_command(const std::vector<std::string>& command, const CommandOptions& how);

}  // namespace troupe::gcs
