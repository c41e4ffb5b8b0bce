// Finds the engines that a replica can run on this machine.
//
// Thread: any. Errors: Failure, if the model's requirements cannot be installed.
#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/engine/presets.h"
#include "actors/serve/process/replica_program.h"

namespace troupe::serve {

// Returns the value that a variable has for a process with these additional variables.
std::optional<std::string> variable_in(const std::vector<std::string>& environment, std::string_view name);

// Returns the absolute path of a program, or an empty string.
std::string program_in_path(const std::string& name, const std::vector<std::string>& environment);

// Returns the engines whose programs are in the PATH, or the one that the options locate.
InstalledEngines engines_in_path(const EngineOptions& options, const std::vector<std::string>& environment);

struct PythonEnvironment {
  std::string directory;  // Of the interpreter.
  InstalledEngines engines;
};
// Runs find_engines.py, which first installs the model's requirements.
PythonEnvironment inspect_python(const ProcessOptions& script, const std::stop_token& unwanted);

}  // namespace troupe::serve
