// Describes the interpreter into which a binding has loaded Troupe. Its workers are other processes of that
// interpreter, which must be installed on their nodes, so no files are shipped.
//
// A binding installs it before it creates the Runtime. Thread-safe afterward.
#pragma once

#include <string>
#include <vector>

namespace troupe {

struct Interpreter {
  std::string executable;
  std::string job_name;
  std::string troupe_command;
  // Runs on the main thread of a new worker, before it has other threads. It reseeds what the zygote has
  // seeded.
  void (*on_worker_start)() = nullptr;
  std::string (*describe_stacks)() = nullptr;      // For `troupe stack`. It must return within a second.
  std::vector<std::string> worker_variables = {};  // NAME=value. They replace the driver's in its workers.
  std::string worker_directory = {};               // If it is empty, workers start in the driver's.
  // Imports the comma-separated modules into a template (templates.h). Returns why it must not fork, or "".
  std::string (*preload)(const std::string& modules) = nullptr;
};

void install_interpreter(Interpreter interpreter);
const Interpreter* interpreter();  // Returns null in a C++ program.

// The modules for the templates of the function workers that this process requests, separated by commas.
void preload_for_functions(std::string modules);
std::string preloaded_for_functions();

}  // namespace troupe
