// The Python modules that trials load at startup (actors/sweep/python). They pass the parameters to
// parsers and wandb, and observe what a trial logs.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace troupe::sweep {

// Writes the modules into the sweep's directory unless they are there, and returns the entry for PYTHONPATH.
// Any thread and process may call it. Throws if it cannot write them.
std::string install_python_hooks(const std::string& sweep_directory);

struct EmbeddedFile {
  std::string_view path, text;
};
std::span<const EmbeddedFile> python_hook_files();  // The build generates these two.
extern const char* const kPythonHooksDigest;

}  // namespace troupe::sweep
