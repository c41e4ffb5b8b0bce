// Finds the paths and variables that a step names: in its command and `env`, and in the scripts and files of
// Troupe's own commands that these name. They order the steps before any job has been observed.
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
  bool is_match = false;    // A pattern matches it.
};

struct Names {
  std::map<std::string, NamedPath> paths;  // They are absolute, and need not exist.
  std::set<std::string> patterns;
  std::set<std::string> variables;
  bool uses_chmod = false;
};

// Returns the variables that a step inherits from the command that has started the workflow.
Values inherited_variables();

class NameFinder {
 public:
  explicit NameFinder(Values inherited) : inherited_(std::move(inherited)) {}

  Names find(const Workflow& workflow, const Step& step);
  // Returns nothing unless the file is a shell or Python script.
  const std::set<std::string>& variables_of(const std::string& path) { return source_of(path).variables; }
  FileView& files() { return files_; }
  const Values& inherited() const { return inherited_; }

 private:
  class Search;
  struct Source {
    std::vector<Word> words = {};
    std::set<std::string> variables = {};
    bool needs_troupe = false;  // Its words count only if a `troupe` command reads it.
  };

  const Source& source_of(const std::string& path);

  Values inherited_;
  FileView files_;
  std::unordered_map<std::string, Source> sources_;
};

}  // namespace troupe::workflow
