// The steps of a workflow, as its file defines them (docs/guides/workflows.md).
//
// Plain data; any thread. Errors: InvalidArgument, which names the line or the limit.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "actors/support/settings/yaml_tree.h"
#include "actors/workflow/gate.h"

namespace troupe::workflow {

// Paths inside the workflow's directory are relative to it, so that the directory can be moved.
struct Step {
  std::string name;
  settings::YamlNode job;  // The keys of a job file. A gate has none.
  std::optional<Gate> gate;
  std::vector<std::string> inputs, outputs;
  std::vector<std::string> scripts;  // Words of the command that count as inputs if they are files.
  std::vector<std::size_t> after;    // The steps under the key `after`.
  std::vector<std::size_t> needs;    // These, and the steps that produce its inputs.
};

struct Workflow {
  std::filesystem::path file;  // It is absolute.
  std::string queue;
  std::vector<Step> steps;  // Each step comes after all that it needs.

  std::filesystem::path path_of(const std::string& path) const { return file.parent_path() / path; }
  std::filesystem::path state_directory() const { return path_of(kStateDirectory) / file.filename(); }
  std::filesystem::path log_of(const Step& step) const {
    return state_directory() / "logs" / (step.name + ".log");
  }

  static constexpr const char* kStateDirectory = ".troupe-workflow";
};

// Returns the text of a workflow file. Throws NotFound, and Failure if it is unreadable.
std::string read_definition(const std::string& file);
// Creates the directory, and replaces the file atomically, also if other threads do so. Throws Failure.
void write_definition(const std::filesystem::path& file, const std::string& text);

Workflow parse_workflow(const std::string& text, const std::string& file);

}  // namespace troupe::workflow
