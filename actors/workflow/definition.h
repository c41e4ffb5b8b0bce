// The steps of a workflow, as its file defines them (docs/reference/workflow-file.md).
//
// Plain data; any thread. Errors: InvalidArgument, which names the line or the limit.
#pragma once

#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/support/settings/yaml_tree.h"
#include "actors/workflow/gate.h"
#include "actors/workflow/paths.h"
#include "troupe/workflow.h"

namespace troupe::workflow {

using Values = std::map<std::string, std::string>;
using ItemLists = std::map<std::string, std::vector<std::string>>;  // By the name of a group.

// A step with `foreach` or `matrix` becomes a group, which needs one step for each item. Those are named
// GROUP@ITEM.
struct Group {
  enum class Source : std::uint8_t { list, files, file };

  Source source = Source::list;
  std::string path = {};                  // The pattern of the files, or the file that lists the items.
  std::vector<std::string> outputs = {};  // These are absolute patterns, with `*` for the item.
  std::optional<std::size_t> size = {};   // It is empty until the items are known.
};

// Paths inside the workflow's directory are relative to it, so that the directory can be moved.
struct Step {
  std::string name;
  int line = 0;
  settings::YamlNode job = {};  // The keys of a job file. A gate or group has none.
  std::optional<Gate> gate = {};
  std::optional<Group> group = {};
  Values item = {};  // The variables of its item, if the step belongs to a group.
  std::vector<std::string> inputs = {}, outputs = {};
  std::vector<std::string> resumed = {};      // The outputs from which an attempt may continue.
  std::vector<std::string> patterns = {};     // The absolute patterns that it reads.
  std::vector<std::size_t> after = {};        // The steps under the key `after`.
  std::vector<std::size_t> needs = {};        // These, and the steps that produce what it reads.
  std::set<std::string> observed_needs = {};  // The names of those that only its last job has revealed.
  bool is_restorable = false, runs_always = false, is_observed = true;
  bool is_selected = true;  // The request needs it.

  bool is_job() const { return !gate && !group; }
  bool awaits_items() const { return group && !group->size; }
};

struct Untracked {
  std::vector<std::string> patterns = {};  // They are absolute.
  std::set<std::string> variables = {};

  bool has_path(const std::string& path) const;
};

struct Workflow {
  std::filesystem::path file;  // It is normal and absolute.
  std::string text = {};
  Request request = {};
  std::string queue = {};
  Values parameters = {};  // The items of a list are separated by spaces.
  Untracked untracked = {};
  std::size_t keep_versions = 3;
  std::uintmax_t keep_bytes = std::uintmax_t{10} << 30;
  std::vector<Step> steps = {};           // Each step comes after all that it needs.
  std::vector<std::size_t> groups = {};   // The positions of the groups among them.
  PathIndex<std::size_t> producers = {};  // Maps the absolute path of each output to its step.
  std::string former_name = {};           // If it is set, the file had this name when its state was written.

  std::string directory() const { return parent_of(file); }
  std::string path_of(const std::string& path) const { return join_path(directory(), path); }
  std::string shortened(const std::string& absolute) const;  // The inverse of path_of().
  std::filesystem::path state_directory() const {
    return path_of(kStateDirectory) + "/" + (former_name.empty() ? name_in(file) : former_name);
  }
  std::filesystem::path log_of(const Step& step) const {
    return state_directory() / "logs" / (step.name + ".log");
  }

  static constexpr const char* kStateDirectory = ".troupe-workflow";
};

// Returns the step's own name if it belongs to no group.
inline std::string group_of(const std::string& step) { return step.substr(0, step.find('@')); }
// Returns whether a list of a Request has the step, its group or kAllSteps.
bool is_listed(const std::vector<std::string>& names, const Step& step);

// Returns the text of a workflow file. Throws NotFound, and Failure if it is unreadable.
std::string read_definition(const std::string& file);
// Creates the directory, and replaces the file atomically, also if other threads do so. Throws Failure.
void write_definition(const std::filesystem::path& file, const std::string& text);

// It examines no file, so the steps have only their declared dependencies; see load_workflow().
Workflow parse_workflow(const std::string& text, const std::string& file, const Request& request = {},
                        const ItemLists& items = {});
// Restores the order of the steps after their `needs` have changed. Throws if they form a cycle.
void sort_steps(Workflow& workflow);
// Throws an error about the line of the step.
[[noreturn]] void reject_step(const Workflow& workflow, const Step& step, const std::string& message);

}  // namespace troupe::workflow
