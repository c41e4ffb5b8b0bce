// Finds the items of a group that come from files, and the outputs that no step produces any longer.
//
// Any thread. Errors: Failure.
#pragma once

#include "actors/workflow/file_view.h"
#include "actors/workflow/journal.h"

namespace troupe::workflow {

// Reads a JSON array of strings, numbers and objects, or else one item per line. `file` is for errors.
std::vector<std::string> parse_items(const std::string& content, const std::string& file);
std::vector<std::string> find_items(const Workflow& workflow, const Step& group, const History& history);
// Reads the file of a gate or group, which must be a regular file of limited size.
std::string read_small_file(const Workflow& workflow, const std::string& path);

// A run from nothing would not have this output.
struct Orphan {
  std::string output;
  std::vector<std::size_t>
      users;  // The steps that would find it in a directory, and the group that has lost it.
};

// Returns only those that have a selected user.
std::vector<Orphan> find_orphans(const Workflow& workflow, const History& history);

}  // namespace troupe::workflow
