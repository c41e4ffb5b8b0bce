// Finds the paths and variables that a step names: in its command and `env`, and in the shell scripts, Python
// modules and files of Troupe's own commands that these lead to.
//
// It remembers what it has read, so use a new finder after files have changed. Thread: one at a time. A file
// that cannot be read leads nowhere.
#pragma once

#include "actors/workflow/command_text.h"
#include "actors/workflow/definition.h"
#include "actors/workflow/file_view.h"

namespace troupe::workflow {

struct NamedPath {
  bool is_direct = false;   // The step itself names it as an argument.
  bool is_written = false;  // Output is redirected to it.
  bool is_target = false;   // It is probably written.
  bool is_match = false;    // A pattern matches it.
  bool is_read = false;     // It is direct, in a place where it does not look like a target.
};

struct Names {
  std::map<std::string, NamedPath> paths;  // They are absolute, and need not exist.
  std::set<std::string> patterns;
  std::set<std::string> unresolved;  // Absolute paths in the command with a part that only the shell knows.
  std::map<std::string, std::string>
      guesses;                     // Patterns of what the command may read, by the path as written.
  std::set<std::string> programs;  // Programs in PATH that belong neither to the system nor to the workflow.
  std::set<std::string> variables;
  bool uses_chmod = false;
};

// Returns the variables that a step inherits from the command that has started the workflow.
Values inherited_variables();

class NameFinder {
 public:
  explicit NameFinder(Values inherited) : inherited_(std::move(inherited)) {}

  Names find(const Workflow& workflow, const Step& step);
  FileView& files() { return files_; }
  const Values& inherited() const { return inherited_; }

 private:
  class Search;
  struct Source {
    std::vector<Word> words = {};
    std::set<std::string> variables = {}, imports = {};
    bool needs_troupe = false;  // Its words count only if a `troupe` command reads it.
  };

  const Source& source_of(const std::string& path);

  Values inherited_;
  FileView files_;
  std::unordered_map<std::string, Source> sources_;
};

}  // namespace troupe::workflow
